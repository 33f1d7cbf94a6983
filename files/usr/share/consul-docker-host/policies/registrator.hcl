# For REGISTRATOR_TOKEN_FILE: Registrator may register services of any name except Consul's own.
service_prefix "" {
  policy = "write"
}
service "consul" {
  policy = "read"
}

# `consul-docker-host services` shows when a check of the node, or its maintenance, keeps a service out of DNS.
node_prefix "" {
  policy = "read"
}

# Hosts tell each other here which of them a deploy has replaced, so that a host with outdated data stays out of DNS.
key "consul-docker-host/replaced" {
  policy = "write"
}
