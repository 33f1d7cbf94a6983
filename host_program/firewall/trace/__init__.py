"""Follow a packet through the rules of other firewalls, to name the rule that drops it."""
