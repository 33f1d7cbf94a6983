# For requests without a token at CONSUL_ACCESS=open, in a cluster of `consul-docker-host init`.
agent_prefix "" {
  policy = "read"
}
event_prefix "" {
  policy = "write"
}
key_prefix "" {
  policy = "write"
}
node_prefix "" {
  policy = "read"
}
query_prefix "" {
  policy = "write"
}
service_prefix "" {
  policy = "write"
}
service "consul" {
  policy = "read"
}
session_prefix "" {
  policy = "write"
}

# The locks of restarts and deploys, and the secrets that joining hosts fetch.
key_prefix "consul-docker-host/" {
  policy = "deny"
}
query_prefix "consul-docker-host-" {
  policy = "deny"
}
