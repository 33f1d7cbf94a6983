"""Name the items of `check`, in the order of their dependencies. The manual, the schema and the deploy follow this."""

NAMES = (
    "settings",
    "link",
    "address",
    "guard",
    "consul",
    "api",
    "joined",
    "servers",
    "certificates",
    "backup",
    "dns",
    "dnsmasq",
    "upstreams",
    "resolver",
    "environment",
    "docker",
    "registrator",
    "maintenance",
    "exposure",
    "container",
)
