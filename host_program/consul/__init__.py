"""Configure Consul's agent, call its API, and restart it without harm to the cluster."""
