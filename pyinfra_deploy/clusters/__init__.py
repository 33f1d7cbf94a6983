"""Manage what the hosts of a cluster share: its lock, its gossip key and its tokens."""
