"""Connect container engines to Consul: their DNS settings, and the registration of containers."""
