"""Create, join and maintain a cluster: its secrets, join tokens, certificates and backups."""
