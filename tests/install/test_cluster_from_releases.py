"""A cluster that the real package of a release has made is upgraded host by host, while an application is in use.

The third release has `init` and `join`. With a Consul before 1.17 it writes two keys of tokens that this Consul refuses
to start with, so there the test takes both out of the installed release. The earlier ones get their roles by settings.
"""

import json
import time
from collections import Counter

import pytest

from consul_docker_host.testbed.consul_binary import VERSION
from consul_docker_host.testbed.distributions import Family
from consul_docker_host.testbed.speed import is_within
from host_program.cluster.fetch import NODE_PREFIX
from host_program.consul import releases as consul_releases
from tests.install import init_kit
from tests.install.release_kit import SETTINGS, install_release, load_former_image, wait_for_restart
from tests.install.traffic_kit import NAMES, Site, bare_hosts, failed_of
from tests.support import members
from tests.support.containers.application import REQUEST_SECONDS
from tests.support.packages import NAME
from tests.support.releases import FIRST, RELEASES, SECOND, THIRD

pytestmark = [
    pytest.mark.long,
    pytest.mark.only_on("debian-13"),
    pytest.mark.timeout(1800),
    pytest.mark.needs("history", "micromamba"),
]
# The consumer's own look-ups wait while its dnsmasq and its Consul restart, which takes longer on a busy machine.
LOOK_UP_SECONDS = 10
RENDER = f"/usr/lib/{NAME}/host_program/consul/render.py"
WITHOUT_NEWER_KEYS = f"sed -i 's/in TOKENS.items():/in list(TOKENS.items())[:1]:/' {RENDER}"


def form_by_commands(site, release):
    if release == THIRD and not consul_releases.has(VERSION, consul_releases.DNS_TOKEN):
        print(f"Consul {VERSION}: {THIRD} runs without acl.tokens.dns and acl.tokens.config_file_service_registration")
        for name in NAMES:
            getattr(site, name).run(WITHOUT_NEWER_KEYS)
    members.form(site.servers, [site.client, site.consumer])


def form_by_settings(site):
    servers = " ".join(host.address() for host in site.servers)
    for name in NAMES:
        host = getattr(site, name)
        role = "ROLE=server\nBOOTSTRAP_EXPECT=3\n" if host in site.servers else ""
        host.put(SETTINGS, f'{host.file(SETTINGS).text}{role}RETRY_JOIN="{servers}"\n')
        host.run([NAME, "apply"], seconds=members.SECONDS)


@pytest.fixture(params=RELEASES)
def site(request, lab, ready, installer, upstream, registrator):
    with bare_hosts(lab, ready, installer, upstream.resolv_conf) as hosts:
        site = Site(*hosts)
        for host in hosts[:3] if request.param == FIRST else ():
            load_former_image(host, registrator)
        for host in hosts:
            install_release(host, request.param, Family.DEB)
        if request.param in {FIRST, SECOND}:
            form_by_settings(site)
        else:
            form_by_commands(site, request.param)
        site.start()
        yield site


def stored(site):
    """Return what the upgrade must keep."""
    hosts = [getattr(site, name) for name in NAMES]
    nodes = json.loads(site.consumer.output("curl -fsS 169.254.1.1:8500/v1/catalog/nodes"))
    # The temporary agent of the release's `join` may have left its node behind.
    nodes = [each for each in nodes if not each["Node"].startswith(NODE_PREFIX)]
    return {
        "nodes": {each["Node"]: (each["ID"], each["Address"]) for each in nodes},
        "voters": members.voters(site.second),
        "value": members.as_root(site.second, "consul kv get site/motto").stdout,
        "settings": [host.file(SETTINGS).text for host in hosts],
        "secrets": [init_kit.secrets(host) for host in hosts if host.file(members.DIRECTORY).exists],
    }


def test_an_upgrade_from_a_release_loses_no_request_and_no_data(site, installer):
    def upgrade(site):
        for host in (*site.servers, site.client, site.consumer):
            print(f"{time.monotonic():.0f} s: upgrade of {host.name}")
            installer.install(host)
            wait_for_restart(host)
            site.settle()

    members.as_root(site.second, "consul kv put site/motto kept")
    before = stored(site)
    assert (len(before["nodes"]), len(before["voters"])) == (5, 3), (before["nodes"], before["voters"])
    reports = site.requests_during(upgrade, timeout=LOOK_UP_SECONDS + REQUEST_SECONDS)
    slowest = max(reports, key=lambda each: each["seconds"])
    print(f"{len(failed_of(reports))} of {len(reports)} requests failed; the slowest: {slowest}")
    kinds = Counter(
        (int(each["at"]), each["target"], each.get("error", ""), *each["answers"]) for each in failed_of(reports)
    )
    for (second, *kind), count in sorted(kinds.items()):
        print(f"{second} s: {count} of {kind}")
    print(site.consumer.output("journalctl --no-hostname --output=short-monotonic --lines=120"))
    assert len(reports) > 3000
    assert failed_of(reports) == []
    assert is_within(slowest["seconds"], REQUEST_SECONDS), slowest
    assert stored(site) == before
    for name in NAMES:
        host = getattr(site, name)
        assert [each for each in members.findings(host) if each["state"] == "broken"] == [], name
        assert json.loads(host.output(f"{NAME} plan --json"))["changes"] == [], name
