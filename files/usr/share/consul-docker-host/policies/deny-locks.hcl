# Added to every level's policy for requests without a token: the sessions that hold the locks of restarts and deploys.
session "consul-docker-host-locks" {
  policy = "deny"
}
# Their node is no host.
node "consul-docker-host-locks" {
  policy = "deny"
}
