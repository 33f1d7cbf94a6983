"""Configure dnsmasq, and make the host's resolver use it."""
