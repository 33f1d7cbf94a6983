"""List the options that dnsmasq gets on every host, also on a standalone one; its files override them."""

OPTIONS = {
    # With the built-in 150, one container that asks for slow names stops outside names for all others: a server
    # that does not answer holds each of them for 10 s.
    "dns-forward-max": 10000,
    # Consul fits its answer into the size that dnsmasq passes on, and does not say that records are missing. So
    # only the client's own size may limit it.
    "edns-packet-max": 65535,
}
