# For requests without a token at CONSUL_ACCESS=keys, the default in a cluster of `consul-docker-host init`.
# Every caller can read this token at /v1/acl/token/self, so it is no secret.
agent_prefix "" {
  policy = "read"
}
event_prefix "" {
  policy = "read"
}
key_prefix "" {
  policy = "write"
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
  policy = "write"
}

# The locks of restarts and deploys, and the secrets that joining hosts fetch.
key_prefix "consul-docker-host/" {
  policy = "deny"
}
query_prefix "consul-docker-host-" {
  policy = "deny"
}
