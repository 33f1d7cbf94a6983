"""Restart Consul when it needs that, without harm to the cluster."""
