"""Decide waves, risks and records from what was observed. Nothing here asks a host, or imports pyinfra or ssh."""
