"""How many requests of an application fail when its hosts reboot or restart something, beside the article's set-up.

`inv bench.traffic` runs this file, on the hosts of traffic_kit.py.
"""

import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from functools import partial
from types import SimpleNamespace

import pytest

from consul_docker_host.core.report import say, stage
from consul_docker_host.testbed.images import put_file
from consul_docker_host.testbed.lab import power_on
from tests.install.article import PEER
from tests.install.traffic_kit import (
    NAMES,
    ORDINARY,
    QUIET_SECONDS,
    TARGETS,
    UP,
    WITH_ORDINARY,
    failed_of,
)
from tests.install.traffic_outages import LONGEST, boot_without_servers
from tests.install.traffic_sites import own_site, peer_site
from tests.support.containers.application import load_application, reboot
from tests.support.containers.upstream import running_upstream
from tests.support.figures import OWN, counted, tabulate, tell

pytestmark = pytest.mark.timeout(7200)
KILLED, POWER = "a container is killed", "a host loses power"
UPDATE = "`compose up -d` without a drain"
OUTAGE = "a client has booted during 3 minutes without servers"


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


def drained_update(site):
    for host in (site.client, site.server):
        load_application(host, version=str(time.time()))
        host.run(site.drain)
        host.run(UP, seconds=120)
        host.run(site.undrain)
        site.settle()


def kill_container(site):
    with site.timing(KILLED, site.client) as moments:
        site.client.run("docker kill root-shop-1 root-web-1 root-slow-1")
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
        "drain, `compose up -d`, undrain": (None, drained_update),
        UPDATE: (None, in_turn(new_image, "client", "server")),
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
            lines = site.requests_during(happen)
            bad = failed_of(lines)
            sent.update((event, each["target"]) for each in lines)
            failed.update((event, each["target"]) for each in bad)
            wrong.update((event, each["target"]) for each in bad if each["answers"])
            reasons = Counter(f"{each['target']}: {each['error'] or each['answers']}" for each in bad)
            say(f"{event}: {len(bad)} of {len(lines)} failed")
            for why, count in reasons.most_common(4):
                say(f"  {count} {why}")
    return sent, failed, wrong


def time_outage(network, who, site):
    site.start()
    site.delays[OUTAGE] = [boot_without_servers(site, network)]
    say(f"{who}: {OUTAGE}: DNS is right after {as_seconds(site.delays[OUTAGE])}")


def as_seconds(delays):
    return f"{max(delays):.1f} s" if max(delays) < LONGEST else f"{LONGEST} s or more"


@pytest.fixture
def two_upstreams(engine, lab, base, distribution, upstream):
    """Give two name servers, so that dnsmasq keeps their order, as it does at most sites."""
    with running_upstream(engine, lab.network, base, distribution.family) as second:
        yield SimpleNamespace(resolv_conf=f"{upstream.resolv_conf}nameserver {second.address}\n")


def report(results, delays, names):
    def cell(who, event, way):
        sent, failed, _ = results[who]
        return f"{failed[event, way]:,}" if sent[event, way] else "n/a"

    def totals(who, ways):
        sent, failed, _ = results[who]
        return [sum(each[event, way] for event in planned for way in ways) for each in (failed, sent)]

    # Both set-ups have these events, or the totals could not be compared.
    planned = [event for event in names if event not in {UPDATE, KILLED, POWER} and "package" not in event]
    tabulate(
        ("failed requests: this package / the article's set-up", *WITH_ORDINARY),
        [(event, *(f"{cell(OWN, event, way)} / {cell(PEER, event, way)}" for way in WITH_ORDINARY)) for event in names],
    )
    for who, (*_, wrong) in results.items():
        whose, is_own = ("", True) if who == OWN else (f", with {PEER}", False)
        figures = (
            ("ordinary program: failed in planned events", "{:,} of {:,}".format(*totals(who, [ORDINARY])), "0"),
            ("tolerant program: failed in planned events", "{:,} of {:,}".format(*totals(who, TARGETS)), "0"),
            ("answered by a wrong service, in all events", f"{wrong.total():,}", "0"),
            (f"{KILLED}: out of DNS after", f"{max(delays[who][KILLED]):.2f} s", "<= 0.5 s"),
            (f"{POWER}: out of DNS after", f"{max(delays[who][POWER]):.1f} s", "<= 10 s"),
            (f"{OUTAGE}: DNS is right after", as_seconds(delays[who][OUTAGE]), "<= 30 s"),
        )
        for what, value, goal in figures:
            tell(what + whose, value, goal if is_own else "")


def test_failed_requests(request, rounds, lab, installer):
    fixture = request.getfixturevalue
    chosen = events(installer, fixture("old"))
    without_package = {event: steps for event, steps in chosen.items() if "package" not in event}
    results = {}
    with own_site(lab, fixture("two_upstreams"), fixture("settled"), installer) as own:
        with peer_site(lab, fixture("ready"), installer, fixture("registrator")) as peer:
            # The hosts are idle in an outage, so both set-ups wait together.
            with stage("outage"), ThreadPoolExecutor(2) as pool:
                list(pool.map(partial(time_outage, lab.network), (OWN, PEER), (own, peer)))
            with stage(PEER):
                results[PEER] = measure(peer, without_package, rounds)
        with stage(OWN):
            results = {OWN: measure(own, chosen, rounds), **results}
    report(results, {OWN: own.delays, PEER: peer.delays}, chosen)
