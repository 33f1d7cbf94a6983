# For SERVICES_TOKEN_FILE: the agent may register the services of /etc/consul.d. If you know their names, use service "NAME".
service_prefix "" {
  policy = "write"
}
service "consul" {
  policy = "read"
}

# The checks of the host itself in /etc/consul.d. With a separate token for each host, use node "NAME".
node_prefix "" {
  policy = "write"
}
