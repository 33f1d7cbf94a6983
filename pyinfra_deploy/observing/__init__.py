"""Ask the hosts and their clusters for their state. Nothing is changed here."""
