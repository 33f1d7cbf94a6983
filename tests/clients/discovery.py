"""Clients that find services in Consul: Traefik, Prometheus and HAProxy. hosts.py registers the services."""

from tests.clients.steps import Client, Step
from tests.support.programs import conda

# Traefik logs a refusal by Consul only at the level DEBUG.
TRAEFIK_DAEMON = (
    "traefik --global.checkNewVersion=false --global.sendAnonymousUsage=false --log.level=DEBUG"
    " --log.noColor"
    " --entryPoints.web.address=127.0.0.1:8000 --providers.consulCatalog.endpoint.address=$API"
    " --providers.consulCatalog.exposedByDefault=false --providers.consulCatalog.refreshInterval=1s"
)
ROUTED = "curl -sS --header 'Host: web.example' http://127.0.0.1:8000/"
TRAEFIK = Client(
    name="Traefik",
    version=conda.TRAEFIK.version,
    steps=(
        Step(name="consulCatalog", daemon=TRAEFIK_DAEMON, command=ROUTED, shows=r"\A10\.40\.0\.100$", wait=30),
        Step(
            name="connectAware",
            daemon=f"{TRAEFIK_DAEMON} --providers.consulCatalog.connectAware=true",
            command=f"{ROUTED}; cat daemon.log",
            shows=r"\A10\.40\.0\.100$",
            wait=30,
            is_blocked=True,
        ),
    ),
)

PROMETHEUS_CONFIG = """
scrape_configs:
  - job_name: consul
    scrape_interval: 1s
    consul_sd_configs:
      - server: "$API"
        tags: [metrics]
"""
PROMETHEUS = Client(
    name="Prometheus",
    version=conda.PROMETHEUS.version,
    files={"prometheus.yml": PROMETHEUS_CONFIG},
    steps=(
        Step(
            name="consul_sd",
            daemon="prometheus --config.file=prometheus.yml --web.listen-address=127.0.0.1:9090",
            command="curl -sS http://127.0.0.1:9090/api/v1/query?query=answer"
            " | jq -r '.data.result[] | .metric.instance + \" \" + .value[1]'",
            shows=r"\A10\.40\.0\.100:8080 42\n\Z",
            wait=40,
        ),
    ),
)

HAPROXY_CONFIG = """
defaults
  mode http
  timeout connect 10s
  timeout client 10s
  timeout server 10s
resolvers consul
  nameserver consul $DNS
  accepted_payload_size 8192
  timeout resolve 1s
listen statistics
  bind 127.0.0.1:8404
  stats uri /
listen forty
  bind 127.0.0.1:8001
  balance roundrobin
  server-template instance 50 _forty._tcp.service.consul resolvers consul resolve-prefer ipv4 init-addr none
"""
# A slot of the template without an address is in maintenance.
USABLE = "curl -sS 'http://127.0.0.1:8404/;csv' | grep ^forty,instance | grep -vc MAINT"
HAPROXY = Client(
    name="HAProxy",
    version="3.0",
    files={"haproxy.cfg": HAPROXY_CONFIG},
    steps=(
        Step(name="40 backends", daemon="haproxy -db -f haproxy.cfg", command=USABLE, shows=r"\A40$", wait=20),
        Step(
            name="requests reach all",
            command="curl -sS 'http://127.0.0.1:8001/[1-80]' | grep '^10\\.40\\.0\\.' | sort -u | wc -l",
            shows=r"\A40$",
        ),
        Step(name="none goes down", command=f"sleep 3; ! grep DOWN daemon.log && {USABLE}", shows=r"\A40$"),
    ),
)
