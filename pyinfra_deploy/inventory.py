"""An example with three servers, and Docker hosts that join them; `cdh deploy.keys` lists all keys."""

servers = (["server-1.example", "server-2.example", "server-3.example"], {"cdh_role": "server"})
clients = [
    "docker-1.example",
    ("docker-2.example", {"cdh_registrator_options": ["-useIpFromLabel=address"]}),
]
