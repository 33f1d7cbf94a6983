"""How many requests of an application fail when its hosts reboot or restart something, beside the article's set-up.

`inv bench.traffic` runs this file. A Compose project runs on a client and on one of three servers. Another client sends
requests by name, through Traefik and through HAProxy, with the files of docs/operate/application.md.
"""

from __future__ import annotations

import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from datetime import datetime

import pytest

from consul_docker_host.core.report import say, stage
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import put_file
from tests.install import article
from tests.support import members
from tests.support.containers import application
from tests.support.containers.application import Consumer, load_application, power_on, reboot
from tests.support.containers.settled import ready_image
from tests.support.documented import written_file
from tests.support.figures import OWN, compare, counted, tabulate, tell
from tests.support.packages import ADDRESS, DIG, NAME
from tests.support.programs import conda

pytestmark = pytest.mark.timeout(7200)
PEER = "the article's set-up"
RATE = 50
# By name a request needs a fixed port. "other" has a random one, which "web" may have had before a reboot.
TARGETS = {"by name": "shop@shop.service.consul:8080", "Traefik": "web@127.0.0.1:8000", "HAProxy": "web@127.0.0.1:8001"}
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
KILLED, POWER = "a container is killed", "a host loses power"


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
    delays: dict[str, list[float]] = field(default_factory=dict)

    @property
    def servers(self):
        """The three servers."""
        return [self.second, self.third, self.server]

    def start(self):
        """Start the application and the proxies."""
        for host in (self.client, self.server):
            load_application(host)
            host.put("/root/compose.yaml", COMPOSE)
            host.run(UP, seconds=120)
        put_file(self.consumer.container, "/root/traefik", conda.TRAEFIK.path())
        self.consumer.put(
            "/root/traefik.yml", written_file(application.GUIDE, "traefik.yml") + "global: {checkNewVersion: false}\n"
        )
        self.consumer.put("/etc/haproxy/haproxy.cfg", written_file(application.GUIDE, "haproxy.cfg"))
        self.consumer.run("chmod +x /root/traefik && systemd-run /root/traefik --configFile=/root/traefik.yml")
        self.consumer.run("systemctl restart haproxy")
        self.settle()

    def settle(self):
        """Wait until three servers vote, and DNS has both instances of each service."""
        healthy = f"curl -fsS {ADDRESS}:8500/v1/operator/autopilot/health $OPTION | jq -e '.FailureTolerance == 1'"
        token = f"{members.DIRECTORY}/management.token"
        header = f"[ ! -e {token} ] || {{ sed 's/^/X-Consul-Token: /' {token} >/run/header; OPTION=-H@/run/header; }}"
        self.second.wait_until(f"umask 077; {header}; {healthy}", 120)
        for service in ("shop", "web"):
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


def drained_reboot(site):
    site.client.run(site.drain)
    reboot(site.client)
    site.client.wait_until(site.undrain, 60)


def in_turn(step, *names):
    def run(site):
        for name in names:
            step(getattr(site, name))
            site.settle()

    return run


def new_image(host):
    load_application(host, version=str(time.time()))
    host.run(UP, seconds=120)


def kill_container(site):
    with site.timing(KILLED, site.client) as moments:
        site.client.run("docker kill root-shop-1 root-web-1")
        ended = site.client.output("docker inspect --format '{{.State.FinishedAt}}' root-shop-1")
        moments.append(datetime.fromisoformat(ended).timestamp())
    time.sleep(QUIET_SECONDS)
    site.client.run(UP)


def cut_power(site):
    with site.timing(POWER, site.client) as moments:
        moments.append(time.time())
        site.client.container.kill()
    time.sleep(QUIET_SECONDS)
    power_on(site.client)


def events(installer, old):
    """Return each event by its name, with what is done before its requests count."""

    def downgrade(host):
        put_file(host.container, "/var/tmp/old.deb", old)
        host.run("apt-get install --yes --allow-downgrades /var/tmp/old.deb", seconds=180)

    three = NAMES[:3]
    return {
        "drain, reboot, undrain": (None, drained_reboot),
        "reboot of a client": (None, in_turn(reboot, "client")),
        "reboot of a server": (lambda site: site.elect(is_server=False), in_turn(reboot, "server")),
        "reboot of the leader": (lambda site: site.elect(is_server=True), in_turn(reboot, "server")),
        "restart of Docker": (None, in_turn(lambda host: host.run("systemctl restart docker"), "client", "server")),
        "restart of Consul": (None, in_turn(lambda host: host.run("systemctl restart consul"), *three)),
        "upgrade of the package": (in_turn(downgrade, *three), in_turn(installer.install, *three)),
        "`compose up -d`, new image": (None, in_turn(new_image, "client", "server")),
        KILLED: (None, kill_container),
        POWER: (None, cut_power),
    }


def measure(site, chosen, rounds):
    """Return how many requests were sent, failed, and reached another service, by event and way."""
    sent, failed, wrong = Counter(), Counter(), Counter()
    site.start()
    for _ in counted(rounds, "events"):
        for event, (prepare, happen) in chosen.items():
            if prepare:
                prepare(site)
            consumer = Consumer(site.consumer, str(RATE), "600", *(f"{way}={to}" for way, to in TARGETS.items()))
            time.sleep(2)
            begin = time.monotonic()
            happen(site)
            site.settle()
            end = time.monotonic()
            # The slowest request has ended by then.
            time.sleep(QUIET_SECONDS)
            lines = [each for each in consumer.since(begin) if each["at"] < end]
            site.consumer.run("systemctl stop consumer")
            bad = [each for each in lines if each["answers"] != [TARGETS[each["target"]].partition("@")[0]]]
            sent.update((event, each["target"]) for each in lines)
            failed.update((event, each["target"]) for each in bad)
            wrong.update((event, each["target"]) for each in bad if each["answers"])
            reasons = Counter(f"{each['target']}: {each['error'] or each['answers']}" for each in bad)
            say(f"{event}: {len(bad)} of {len(lines)} failed")
            for why, count in reasons.most_common(4):
                say(f"  {count} {why}")
    return sent, failed, wrong


@contextmanager
def own_site(lab, upstream, settled, installer):
    with (
        members.fresh_hosts(lab, application.settled_with(lab, "docker", installer), upstream, *NAMES[:3]) as first,
        members.fresh_hosts(lab, settled, upstream, *NAMES[3:]) as others,
    ):
        site = Site(*first, *others)
        members.form(site.servers, [site.client, site.consumer])
        yield site


@contextmanager
def peer_site(lab, ready, installer, registrator):
    image = ready_image(lab, application.engine_image(lab, "docker"), application.RECIPES["docker"].name, installer)
    with ExitStack() as stack:
        hosts = (
            stack.enter_context(
                lab.host(image if name in NAMES[:3] else ready, name=name, resolv_conf=article.RESOLV_CONF)
            )
            for name in NAMES
        )
        site = Site(*hosts, drain=f"{article.MAINT} -enable && sleep 5", undrain=f"{article.MAINT} -disable")
        for name in NAMES:
            article.set_up(getattr(site, name), site.servers)
        for host in (site.client, site.server):
            article.start_registrator(host, registrator)
        yield site


def report(results, delays, names):
    def cell(who, event, way):
        sent, failed, _ = results[who]
        return str(failed[event, way]) if sent[event, way] else "n/a"

    tabulate(
        ("failed requests: this package / the article's set-up", *TARGETS),
        [(event, *(f"{cell(OWN, event, way)} / {cell(PEER, event, way)}" for way in TARGETS)) for event in names],
    )
    planned = [event for event in names if event not in {KILLED, POWER}]
    bars = {
        f"{way}, {who}": sum(results[who][1][event, way] for event in planned) for way in TARGETS for who in results
    }
    compare("Failed requests in all reboots, restarts and updates", bars, own=[each for each in bars if OWN in each])
    for who, (sent, failed, wrong) in results.items():
        whose, is_own = ("", True) if who == OWN else (f", with {PEER}", False)
        total, lost = (sum(each[event, way] for event in planned for way in TARGETS) for each in (sent, failed))
        figures = (
            ("failed in reboots, restarts and updates", f"{lost:,} of {total:,}", "0"),
            ("answered by a wrong service, in all events", f"{wrong.total():,}", "0"),
            (f"{KILLED}: failed through the proxies", str(failed[KILLED, "Traefik"] + failed[KILLED, "HAProxy"]), "0"),
            (f"{KILLED}: out of DNS after", f"{max(delays[who][KILLED]):.2f} s", "<= 0.5 s"),
            (f"{POWER}: out of DNS after", f"{max(delays[who][POWER]):.1f} s", "<= 10 s"),
        )
        for what, value, goal in figures:
            tell(what + whose, value, goal if is_own else "")


def test_failed_requests(request, rounds, lab, installer):
    fixture = request.getfixturevalue
    chosen = events(installer, fixture("old"))
    results, delays = {}, {}
    with stage(OWN), own_site(lab, fixture("upstream"), fixture("settled"), installer) as site:
        results[OWN], delays[OWN] = measure(site, chosen, rounds), site.delays
    with stage(PEER), peer_site(lab, fixture("ready"), installer, fixture("registrator")) as site:
        without_package = {event: steps for event, steps in chosen.items() if "package" not in event}
        results[PEER], delays[PEER] = measure(site, without_package, rounds), site.delays
    report(results, delays, chosen)
