"""The probes whose results several items of `check` need. An item's own probe is in its module."""
