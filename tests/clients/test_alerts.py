"""Prometheus' own tool accepts the metrics and the shipped rules, and each alert fires for its fault alone."""

import json
import re
import subprocess
from types import SimpleNamespace
from unittest.mock import patch

import pytest

from consul_docker_host.core.workspace import ROOT
from host_program.consul.api import Answer
from host_program.health import metrics
from host_program.health.checks import Line
from host_program.health.finding import ok
from host_program.health.probes.certificates import Certificate
from host_program.health.probes.consul import Agent
from host_program.health.probes.node import Node
from host_program.health.probes.servers import Servers
from host_program.system.certificates import Validity
from tests.support.programs.promtool import path as promtool_path

RULES = ROOT / "files/usr/share/consul-docker-host/alerts.yml"
ALERTS = re.findall(r"- alert: (\w+)", RULES.read_text())
DAY = 86400
EXPIRY = 'certificate_expiry_timestamp_seconds{certificate="CERT_FILE"}'
CERTIFICATES = 'link{link="certificates"}'
# Prometheus' clock starts at 0. A series has a value for each minute, and the alerts are compared after two hours.
CLOCK = "0+60x120"
# What changes in the series of a healthy server, and the alerts that then fire.
CASES = {
    "healthy": ({}, []),
    "broken": ({'link{link="dns"}': 0}, ["ConsulHostBroken"]),
    "a restart": ({'link{link="dns"}': "1+0x118 0 0", "has_leader": "1+0x119 0"}, []),
    "no leader": ({"has_leader": 0}, ["ConsulNoLeader"]),
    "a server is down": ({"servers_alive": 2}, ["ConsulServerDown"]),
    "a server is down, seen by a client": ({"servers_alive": 2, "raft_voters": "_"}, []),
    "a server was removed": ({"raft_voters": "5+0x60 4+0x60"}, ["ConsulServerRemoved"]),
    "20 days left": ({EXPIRY: 20 * DAY, CERTIFICATES: 0.5}, ["ConsulHostWarning"]),
    "6 days left": ({EXPIRY: 6 * DAY, CERTIFICATES: 0.5}, ["ConsulCertificateExpires", "ConsulHostWarning"]),
    "short-lived": ({EXPIRY: DAY}, []),
    "an old backup": ({"backup_last_success_timestamp_seconds": -2 * DAY}, ["ConsulBackupOld"]),
    "stale": ({"check_timestamp_seconds": 0}, ["ConsulMetricsStale"]),
}


@pytest.fixture(scope="module")
def promtool():
    program = promtool_path()

    def run(*arguments, text=""):
        done = subprocess.run([program, *arguments], input=text, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr

    return run


def healthy():
    """Return the metrics of a healthy server."""
    facts = SimpleNamespace(
        servers=Servers(peers=3, voters=3, is_visible=True),
        consul=SimpleNamespace(agent=Agent(Answer(200, {}), "10.0.0.1:8300", ())),
        node=Node(),
        certificates=[Certificate("CERT_FILE", "", Validity(0, 365 * DAY))],
    )
    with patch.object(metrics.backup, "find_newest", return_value=1):
        return metrics.render(facts, (Line("certificates", ok("")), Line("dns", ok(""))), 0)


def test_metrics_and_rules_are_valid(promtool):
    promtool("check", "metrics", text=healthy())
    promtool("check", "rules", RULES)


def test_every_alert_is_tested_and_every_name_documented():
    assert {alert for _, alerts in CASES.values() for alert in alerts} == set(ALERTS)
    page = (ROOT / "docs/operate/monitoring.md").read_text()
    assert [name for name in (*ALERTS, *metrics.MEANINGS) if f"| `{name}" not in page] == []


@pytest.mark.parametrize(("changes", "alerts"), CASES.values(), ids=CASES.keys())
def test_an_alert_fires_for_its_fault(promtool, tmp_path, changes, alerts):
    samples = (line.removeprefix("consul_docker_host_").split() for line in healthy().splitlines() if line[0] != "#")
    values = {name: float(value) for name, value in samples} | {"check_timestamp_seconds": CLOCK}
    assert set(changes) <= set(values)
    series = [
        {"series": f"consul_docker_host_{name}", "values": value if isinstance(value, str) else f"{value}+0x120"}
        for name, value in (values | changes).items()
    ]
    firing = {
        "expr": 'count by (alertname) (ALERTS{alertstate="firing"})',
        "eval_time": "2h",
        "exp_samples": [{"labels": f'{{alertname="{name}"}}', "value": 1} for name in alerts],
    }
    test = {"interval": "1m", "input_series": series, "promql_expr_test": [firing]}
    (tmp_path / "test.yml").write_text(json.dumps({"rule_files": [str(RULES)], "tests": [test]}))
    promtool("test", "rules", tmp_path / "test.yml")
