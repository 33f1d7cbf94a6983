# For requests without a token at CONSUL_ACCESS=read, in a cluster of `consul-docker-host init`.
agent_prefix "" {
  policy = "read"
}
event_prefix "" {
  policy = "read"
}
key_prefix "" {
  policy = "read"
}
node_prefix "" {
  policy = "read"
}
query_prefix "" {
  policy = "read"
}
service_prefix "" {
  policy = "read"
}
session_prefix "" {
  policy = "read"
}

# The locks of restarts and deploys, and the secrets that joining hosts fetch.
key_prefix "consul-docker-host/" {
  policy = "deny"
}
query_prefix "consul-docker-host-" {
  policy = "deny"
}
