# For DNS_TOKEN_FILE: DNS may answer for every name.
# In a cluster of `consul-docker-host init`, also for requests without a token at CONSUL_ACCESS=dns.
node_prefix "" {
  policy = "read"
}
service_prefix "" {
  policy = "read"
}
query_prefix "" {
  policy = "read"
}

# The secrets that joining servers fetch.
query_prefix "consul-docker-host-" {
  policy = "deny"
}
