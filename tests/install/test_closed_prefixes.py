"""Scenario: one of two servers of the last release is upgraded, and goes back; prefixes and locks stay as they must."""

import json

import pytest

from tests.install.release_kit import install_release
from tests.install.runbook_kit import API, BACKUP, run
from tests.support import members
from tests.support.packages import NAME
from tests.support.releases import LAST_VERSION, released_package

pytestmark = [pytest.mark.long, pytest.mark.only_on("debian-13"), pytest.mark.needs("history")]

UPKEEP = f"systemctl start {NAME}-upkeep.service"


def readable(host):
    """Return the keys that a request without a token finds."""
    return json.loads(host.output(f"curl -sf '{API}/kv/?keys'"))


def risks(host):
    lines = json.loads(run(host, "check --json", check=False).stdout)["links"]
    return [line["text"] for line in lines if "without a token" in line["text"]]


def lock(host, who):
    holder = json.dumps({"who": who, "since": "now", "action": "deploy"})
    request = {"action": "lock", "arguments": [f"{NAME}/deploy", "deploy", "600", holder]}
    host.put("/root/request.json", json.dumps(request))
    return json.loads(host.output(f"python3 /usr/lib/{NAME} deploy </root/request.json"))


def test_a_used_prefix_stays_open_until_the_remedy_and_then_stays_closed(lab, ready, upstream, installer, distribution):
    with (
        lab.host(ready, name="upgraded", resolv_conf=upstream.resolv_conf) as new,
        lab.host(ready, name="former", resolv_conf=upstream.resolv_conf) as old,
    ):
        for host in (new, old):
            install_release(host, LAST_VERSION, distribution.family)
        members.form([new, old])
        old.run(f"curl -sf -X PUT -d 1 {API}/kv/vault/core/keyring && curl -sf -X PUT -d 1 {API}/kv/article")
        run(old, f"backup {BACKUP}")

        installer.install(new)
        for host in (new, old):
            host.run(UPKEEP, seconds=members.SECONDS)
        run(new, "consul kv put private/password 1")
        assert [readable(host) for host in (new, old)] == [["article", "vault/core/keyring"]] * 2
        (risk,) = risks(new)
        new.run(risk.partition("run on a server: ")[2])
        for host in (new, old):
            host.run(UPKEEP, seconds=members.SECONDS)
        assert ([readable(host) for host in (new, old)], risks(new)) == ([["article"]] * 2, [])

        new.put(BACKUP, old.output_bytes(f"cat {BACKUP}"), mode=0o600)
        way_back = run(new, f"restore {BACKUP} --yes").output.partition("To return to it, run: ")[2].splitlines()[0]
        new.wait_until(lambda: [readable(host) for host in (new, old)] == [["article"]] * 2, 10)

        session = lock(new, "ann")["text"]
        assert "Permission denied" in old.output(f"curl -s -X PUT {API}/session/destroy/{session}")
        assert lock(old, "bob")["state"] == "taken"

        new.put("/var/tmp/released.deb", released_package(LAST_VERSION, distribution.family).read_bytes())
        new.run("dpkg --install /var/tmp/released.deb", seconds=180)
        new.run(f"{way_back} --yes && {UPKEEP}", seconds=members.SECONDS)
        assert (run(new, "consul kv get private/password").stdout, readable(new)) == ("1\n", ["article"])
