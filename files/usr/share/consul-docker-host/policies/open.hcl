# For requests without a token at CONSUL_ACCESS=open or full, in a cluster of `consul-docker-host init`.
# Every caller can read this token at /v1/acl/token/self, so it is no secret.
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
