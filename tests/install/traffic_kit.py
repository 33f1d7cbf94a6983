"""An application on five hosts, and a consumer that counts its failed requests.

A Compose project runs on a client and on one of three servers. Another client sends requests by name, through Traefik
and through HAProxy, with the files of docs/deploy/proxy.md.
"""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field

from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import put_file
from tests.support import members
from tests.support.containers import application
from tests.support.containers.application import REQUEST_SECONDS, Consumer, load_application
from tests.support.containers.settled import ready_image
from tests.support.documented import written_file
from tests.support.packages import ADDRESS, DIG, NAME
from tests.support.programs import conda

RATE = 50
# By name a request needs a fixed port. "other" has a random one, which "web" may have had before a reboot.
TARGETS = {"by name": "shop@shop.service.consul:8080", "Traefik": "web@127.0.0.1:8000", "HAProxy": "web@127.0.0.1:8001"}
# The first case of the benchmark: its program is application.ORDINARY, and its callers use only the first address.
ORDINARY = "ordinary program"
WITH_ORDINARY = {ORDINARY: "slow@slow.service.consul:8081:first", **TARGETS}
SLOW = """  slow:
    {image: app, restart: always, ports: ["8081:80"], environment: {SERVICE_NAME: slow}, command: sh /bin/ordinary 6}
"""
# Registrator passes no labels on.
TAGS = (
    "traefik.enable=true,traefik.http.routers.web.rule=Host(`web.example`),"
    "traefik.http.routers.web.middlewares=web,traefik.http.middlewares.web.retry.attempts=3"
)
COMPOSE = f"""services:
  web: {{image: app, restart: always, ports: ["80"], environment: {{SERVICE_NAME: web, SERVICE_TAGS: "{TAGS}"}}}}
  shop: {{image: app, restart: always, ports: ["8080:80"], environment: {{SERVICE_NAME: shop}}}}
  other: {{image: app, restart: always, ports: ["80"], environment: {{SERVICE_NAME: other}}}}
"""
NAMES = ("client", "server", "consumer", "second", "third")
UP = "docker compose --file /root/compose.yaml up --detach"
# The proxies have read the catalogue again by then.
QUIET_SECONDS = 4
LONGEST = 60


@dataclass
class Site:
    """The five hosts, how one is drained there, and the seconds until a dead instance left DNS, by event."""

    client: Host
    server: Host
    consumer: Host
    second: Host
    third: Host
    drain: str = f"{NAME} drain"
    undrain: str = f"{NAME} undrain"
    compose: str = COMPOSE
    targets: dict[str, str] = field(default_factory=TARGETS.copy)
    delays: dict[str, list[float]] = field(default_factory=dict)

    @property
    def servers(self):
        """The three servers."""
        return [self.second, self.third, self.server]

    def start(self):
        """Start the application and the proxies."""
        for host in (self.client, self.server):
            load_application(host)
            host.put("/root/compose.yaml", self.compose)
            host.run(UP, seconds=120)
        put_file(self.consumer.container, "/root/traefik", conda.TRAEFIK.path())
        self.consumer.put(
            "/root/traefik.yml", written_file(application.GUIDE, "traefik.yml") + "global: {checkNewVersion: false}\n"
        )
        self.consumer.put("/etc/haproxy/haproxy.cfg", written_file(application.GUIDE, "/etc/haproxy/haproxy.cfg"))
        self.consumer.run("chmod +x /root/traefik && systemd-run /root/traefik --configFile=/root/traefik.yml")
        self.consumer.run("systemctl restart haproxy")
        self.settle()

    def settle(self):
        """Wait until three servers vote, and DNS has both instances of each service."""
        healthy = f"curl -fsS {ADDRESS}:8500/v1/operator/autopilot/health $OPTION | jq -e '.FailureTolerance == 1'"
        token = f"{members.DIRECTORY}/management.token"
        header = f"[ ! -e {token} ] || {{ sed 's/^/X-Consul-Token: /' {token} >/run/header; OPTION=-H@/run/header; }}"
        self.second.wait_until(f"umask 077; {header}; {healthy}", 120)
        for host in (self.client, self.server) if ORDINARY in self.targets else ():
            self.consumer.wait_until(f"curl -fsS --max-time 1 {host.address()}:8081", 120)
        for service in {target.partition("@")[0] for target in self.targets.values()}:
            self.consumer.wait_until(f"{DIG} {service}.service.consul | grep -c '^[0-9]' | grep -x 2", 120)
        time.sleep(QUIET_SECONDS)

    def elect(self, *, is_server):
        """Restart the leader until the application's server leads, or another one does."""
        for _ in range(30):
            address = self.consumer.output(f"curl -sS {ADDRESS}:8500/v1/status/leader").strip('"').partition(":")[0]
            leader = next((host for host in self.servers if host.address() == address), None)
            if leader and (leader is self.server) == is_server:
                return
            if leader:
                leader.run("systemctl restart consul")
            self.settle()
        raise AssertionError("the wanted server is not elected")

    @contextmanager
    def timing(self, event, host):
        """Note how long DNS has a host's instance after the moment that the block appends to the list."""
        # Only an answer without it counts, not a failed look-up.
        is_out = (
            f'found=$({DIG} shop.service.consul) && [ -n "$found" ] && ! echo "$found" | grep -qFx {host.address()}'
        )
        line = f"timeout {LONGEST} sh -c 'until {is_out}; do :; done'; date +%s.%N"
        with ThreadPoolExecutor(1) as pool:
            gone, moments = pool.submit(self.consumer.output, line, seconds=2 * LONGEST), []
            time.sleep(1)
            yield moments
            self.delays.setdefault(event, []).append(max(float(gone.result()) - moments[0], 0.0))

    def requests_during(self, event):
        """Return the reports of all requests from the beginning of an event until the site has settled again."""
        targets = (f"{way}={to}" for way, to in self.targets.items())
        consumer = Consumer(self.consumer, str(RATE), "600", *targets, timeout=REQUEST_SECONDS)
        time.sleep(2)
        begin = time.monotonic()
        event(self)
        self.settle()
        end = time.monotonic()
        # The slowest request has ended by then.
        time.sleep(REQUEST_SECONDS + 1)
        reports = [each for each in consumer.since(begin) if each["at"] < end]
        self.consumer.run("systemctl stop consumer")
        return reports


def failed_of(reports):
    """Return the requests that the right service has not answered."""
    return [each for each in reports if each["answers"] != [WITH_ORDINARY[each["target"]].partition("@")[0]]]


def image_with_docker(lab, installer):
    """Return the image of a host with Consul and Docker, but without the package."""
    return ready_image(lab, application.engine_image(lab, "docker"), application.RECIPES["docker"].name, installer)


@contextmanager
def bare_hosts(lab, ready, installer, resolv_conf):
    """Give the five hosts without the package."""
    image = image_with_docker(lab, installer)
    with ExitStack() as stack:
        yield [
            stack.enter_context(lab.host(image if name in NAMES[:3] else ready, name=name, resolv_conf=resolv_conf))
            for name in NAMES
        ]
