"""How soon a client's DNS is right after its network returns, beside the article's set-up.

`inv bench.outage` runs this file, on the hosts of traffic_kit.py.
"""

import random
import statistics
from concurrent.futures import ThreadPoolExecutor

import pytest

from consul_docker_host.core.report import say
from host_program import state
from tests.install.article import PEER
from tests.install.traffic_outages import SECONDS, cut_network
from tests.install.traffic_sites import own_site, peer_site
from tests.support.containers.application import load_application
from tests.support.figures import OWN, counted, tabulate, tell

pytestmark = pytest.mark.timeout(7200)
# Consul waits 10 s for a lost member, and 30 s until it tries the next one.
PERIOD = 40
SUBJECT = "a client's network returns after 3 minutes: DNS is right after"


def draw_lengths(rounds):
    """Return the seconds of each outage: each one ends at a random moment in another part of the period."""
    parts = random.sample(range(rounds), rounds)
    return [SECONDS + PERIOD * (part + random.random()) / rounds for part in parts]  # noqa: S311 - it is no secret


def end_bypass(host):
    """Let the next outage meet a client that uses its cache, without waiting five minutes for that."""
    host.run(f"touch --no-create --date='1 hour ago' {state.CACHE_BYPASS}")
    host.wait_until(f"[ ! -e {state.CACHE_BYPASS} ] && ! systemctl list-jobs | grep consul", 60)


def measure(own, peer, lengths):
    """Return the delays of both set-ups for each outage. The hosts are idle in an outage, so both wait together."""
    delays = []
    with ThreadPoolExecutor(2) as pool:
        for _, seconds in zip(counted(len(lengths), "outages"), lengths, strict=True):
            end_bypass(own.consumer)
            ours, theirs = pool.map(cut_network, (own, peer), (seconds, seconds))
            say(f"after {seconds:.1f} s: {OWN} {ours:.1f} s, {PEER} {theirs:.1f} s")
            delays.append((ours, theirs))
    return delays


def report(lengths, delays):
    rows = [[f"{each:.1f}" for each in (seconds, *pair)] for seconds, pair in zip(lengths, delays, strict=True)]
    tabulate(("seconds without a network", f"until DNS is right: {OWN}", PEER), rows)
    ours, theirs = (statistics.median(each) for each in zip(*delays, strict=True))
    tell(SUBJECT, f"{ours:.1f} s", "<= 30 s")
    tell(f"{SUBJECT}, with {PEER}", f"{theirs:.1f} s")
    tell(f"the median of {OWN} minus that of {PEER}", f"{ours - theirs:.1f} s", "<= 2 s")


def test_dns_after_a_network_outage(request, rounds, lab, installer):
    fixture = request.getfixturevalue
    lengths = draw_lengths(rounds)
    with (
        own_site(lab, fixture("upstream"), fixture("settled"), installer) as own,
        peer_site(lab, fixture("ready"), installer, fixture("registrator")) as peer,
    ):
        for site in (own, peer):
            load_application(site.client)
        delays = measure(own, peer, lengths)
    report(lengths, delays)
