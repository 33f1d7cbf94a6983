"""Scenario: on a host with its administrator's Consul, the reports name the administrator's files, keys and reasons."""

import json
import time
from collections.abc import Iterator
from typing import Any

import jsonschema
import pytest

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.distributions import Distribution
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from consul_docker_host.testbed.speed import is_within, scaled
from tests.support.containers.upstream import Upstream
from tests.support.packages import ADDRESS, NAME, Installer

pytestmark = [pytest.mark.long, pytest.mark.family("deb"), pytest.mark.runs_on("debian-12")]

SITE = "/etc/consul.d/site.hcl"
OVERRIDE = "/etc/systemd/system/consul.service.d/override.conf"
SERVER = 'datacenter = "eu-1"\nnode_name = "existing"\nserver = true\nbootstrap_expect = 1\nbind_addr = "{address}"\n'
CLIENT = 'datacenter = "eu-1"\nnode_name = "existing"\nbind_addr = "{address}"\nretry_interval = "1s"\n'
WRAPPER = "#!/bin/sh\nexec /usr/bin/consul agent -config-dir=/etc/consul.d\n"


@pytest.fixture(scope="module")
def host(lab: Lab, ready: str, upstream: Upstream, distribution: Distribution, installer: Installer) -> Iterator[Host]:
    """Give a host with a server of its administrator, on which the package is installed."""
    with lab.host(ready, name=f"{distribution.name}-reports", resolv_conf=upstream.resolv_conf) as host:
        configure(host, SERVER)
        host.wait_until("curl --silent --fail http://127.0.0.1:8500/v1/status/leader | grep -q :", 60)
        installer.install(host)
        # The package restarts a server when its cluster can do without it.
        host.wait_until(f"curl --silent --fail http://{ADDRESS}:8500/v1/status/leader | grep -q :", 60)
        yield host


def configure(host: Host, text: str) -> None:
    """Write the administrator's file and restart Consul, without waiting for a join."""
    host.put(SITE, text.replace("{address}", host.address()))
    host.run("systemctl --no-block restart consul")


def report(host: Host, command: str) -> dict[str, Any]:
    """Return what a command prints as JSON, which fits its schema."""
    found: dict[str, Any] = json.loads(host.run([NAME, command, "--json"], check=False).stdout)
    jsonschema.validate(found, json.loads((ROOT / f"docs/schemas/{command}.schema.json").read_text()))
    return found


def link(host: Host, name: str, text: str, *, remedy: str = "", seconds: float = 40) -> dict[str, str]:
    """Return the line of a link as soon as it has the text and the remedy."""
    end = time.monotonic() + scaled(seconds)
    while True:
        links = report(host, "check")["links"]
        for line in links:
            if line["name"] == name and text in line["text"] and remedy in line["remedy"]:
                return dict(line)
        assert time.monotonic() < end, links
        time.sleep(0.5)


def test_the_plan_names_what_was_found_and_what_was_added(host: Host) -> None:
    start = time.monotonic()
    plan = report(host, "plan")
    assert is_within(time.monotonic() - start, 3)
    consul = plan["consul"]
    assert (consul["role"], consul["datacenter"], consul["reads_settings"]) == ("server", "eu-1", True)
    assert consul["values"]["datacenter"] == {"value": "eu-1", "source": f"{SITE}:1"}
    assert consul["command"] == "/usr/bin/consul agent -config-dir=/etc/consul.d/"
    assert plan["not_changed"] == []
    assert {each["program"] for each in plan["port_53"]} == {"dnsmasq"}


def test_the_settings_have_their_sources(host: Host) -> None:
    settings = {each["key"]: each for each in report(host, "config")["settings"]}
    assert (settings["datacenter"]["value"], settings["datacenter"]["source"]) == ("eu-1", f"{SITE}:1")
    assert settings["client_addr"]["source"] == "built in"
    assert settings["dns_config.node_ttl"]["value"] == "0s"
    assert settings["data_dir"]["source"].startswith("/etc/consul.d/consul.hcl:")


def test_a_key_that_prevents_an_answer_is_named_with_its_file(host: Host) -> None:
    configure(host, SERVER + "ports {\n  http = -1\n}\n")
    line = link(host, "api", "HTTP is off")
    assert f"ports.http = -1 in {SITE}:7" in line["text"]
    assert line["state"] == "broken"


def test_the_reason_of_a_client_that_has_not_joined_is_consul_s_own(host: Host) -> None:
    """The server's data must not be a client's."""
    host.run("systemctl stop consul; rm -rf /opt/consul/*")
    configure(host, CLIENT + 'retry_join = ["{address}:8399"]\n')
    line = link(host, "joined", "connection refused")
    assert (line["state"], f"retry_join in {SITE}:5" in line["remedy"]) == ("broken", True)
    assert report(host, "check")["ok"] is False
    configure(host, CLIENT + 'retry_join = ["provider=foo tag=x"]\n')
    assert "unknown provider foo" in link(host, "joined", "provider")["text"]
    configure(host, CLIENT + 'retry_join = ["nowhere.invalid"]\n')
    # Until Consul has failed to resolve it, the line says only that nobody answers there.
    link(host, "joined", "nowhere.invalid", remedy="add it to the name server or /etc/hosts")


def test_a_client_that_leaves_is_not_ok(host: Host) -> None:
    link(host, "consul", "runs")
    host.run("systemctl --no-block stop consul")
    line = link(host, "consul", "is leaving its cluster", seconds=10)
    assert line["state"] == "stopping"
    host.wait_until("! systemctl is-active --quiet consul", 30)
    host.run("systemctl --no-block start consul")


def test_a_wrapper_is_not_changed_and_reported(host: Host) -> None:
    host.put("/usr/local/bin/start-consul", WRAPPER, mode=0o755)
    host.put(OVERRIDE, "[Service]\nExecStart=\nExecStart=/usr/local/bin/start-consul\n")
    host.run("systemctl daemon-reload && systemctl --no-block restart consul")
    host.put(f"/etc/default/{NAME}", "DATACENTER=eu-2\n")
    line = link(host, "settings", "has no effect on Consul")
    assert f"{OVERRIDE}:3 runs /usr/local/bin/start-consul" in line["text"]
    # Until the former agent has left its cluster it listens at our address.
    host.wait_until(f"! ss -Hlnt 'sport = :8500' | grep -qF {ADDRESS}:", 30)
    (item,) = [each for each in report(host, "plan")["not_changed"] if each["subject"] == "consul"]
    assert "to its client_addr" in item["remedy"]
    brief = host.output([NAME, "plan", "--brief"]).splitlines()
    assert any("not changed: consul" in line for line in brief)
    assert len(brief) <= 6
