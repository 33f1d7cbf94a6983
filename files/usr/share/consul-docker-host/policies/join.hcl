# For a client's join token: a temporary agent joins, looks whether the host's name is taken, and reads the members' tokens.
node_prefix "" {
  policy = "read"
}
node_prefix "consul-docker-host-join-" {
  policy = "write"
}
key "consul-docker-host/join" {
  policy = "read"
}
