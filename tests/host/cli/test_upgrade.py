"""An upgrade reports how long DNS was unavailable."""

import time

import pytest

from consul_docker_host.testbed.speed import is_within
from tests.host.conftest import FakeHost, needs_root
from tests.host.inplace import run_in_place

UPGRADE = """
consul-docker-host apply
cat >/run/start <<'END'
exec dnsmasq -C /dev/null --no-resolv --no-hosts --bind-dynamic --listen-address=169.254.1.1 --pid-file=/run/dnsmasq.pid
END
sh /run/start
trap 'kill $(cat /run/dnsmasq.pid)' EXIT
"""
# A restart that takes a while, and that begins after the request.
SLOW_RESTART = """case "$*" in
    is-active*) echo active ;;
    *try-restart*dnsmasq.service)
        : >/run/job
        (sleep 0.2; kill $(cat /run/dnsmasq.pid); sleep 0.8; sh /run/start; rm /run/job) & ;;
    *show*Job*dnsmasq*) if [ -e /run/job ]; then echo Job=7; fi ;;
esac"""


@pytest.mark.slow
@needs_root
def test_an_upgrade_that_restarts_nothing_says_so(host: FakeHost) -> None:
    host.fake("systemctl", "case $1 in is-active) echo active ;; esac")
    output = run_in_place(host, f"{UPGRADE} consul-docker-host apply --upgrade").stdout.splitlines()
    assert output[-1] == "consul-docker-host: DNS kept answering"


@pytest.mark.slow
@needs_root
def test_an_upgrade_says_how_long_dns_was_away(host: FakeHost) -> None:
    host.fake("systemctl", SLOW_RESTART)
    change = "echo UPSTREAMS=192.0.2.1 >>/etc/default/consul-docker-host"
    output = run_in_place(host, f"{UPGRADE} {change}; consul-docker-host apply --upgrade").stdout.splitlines()[-1]
    seconds = float(output.removeprefix("consul-docker-host: DNS was unavailable for ").removesuffix(" s"))
    assert seconds >= 0.7
    assert is_within(seconds, 3)


@pytest.mark.slow
@needs_root
def test_an_upgrade_waits_five_seconds_at_most(host: FakeHost) -> None:
    host.fake(
        "systemctl",
        'case "$*" in is-active*) echo active ;; *try-restart*dnsmasq*) kill $(cat /run/dnsmasq.pid) ;; esac',
    )
    change = "echo UPSTREAMS=192.0.2.1 >>/etc/default/consul-docker-host"
    begin = time.monotonic()
    output = run_in_place(host, f"{UPGRADE} {change}; consul-docker-host apply --upgrade; trap - EXIT").stdout
    assert output.splitlines()[-1].startswith("consul-docker-host: DNS does not answer since the upgrade")
    assert is_within(time.monotonic() - begin, 20)


@needs_root
def test_an_upgrade_where_dns_is_off_says_nothing_of_it(host: FakeHost) -> None:
    host.fake("systemctl")
    assert run_in_place(host, "consul-docker-host apply --upgrade").stdout == ""


@pytest.mark.slow
@needs_root
def test_an_upgrade_says_that_consuls_restart_is_not_counted(host: FakeHost) -> None:
    host.fake("systemctl", 'case "$*" in is-active*) echo active ;; *Job*restart.service) echo Job=7 ;; esac')
    output = run_in_place(host, f"{UPGRADE} consul-docker-host apply --upgrade").stdout.splitlines()
    assert output[-2] == "consul-docker-host: DNS kept answering"
    assert "does not count Consul's restart" in output[-1]


@pytest.mark.slow
@needs_root
@pytest.mark.parametrize(
    ("change", "reloads"), [("true", 0), ("echo UPSTREAMS=192.0.2.1 >>/etc/default/consul-docker-host", 1)]
)
def test_an_upgrade_reloads_systemd_again_only_after_it_has_written_a_file(host, change, reloads):
    host.fake("systemctl", "echo $1 >>/run/verbs; case $1 in is-active) echo active ;; esac")
    upgrade = "consul-docker-host apply --upgrade >/dev/null"
    script = f"{UPGRADE} {upgrade}; {change}; rm /run/verbs; {upgrade}; cat /run/verbs"
    assert run_in_place(host, script).stdout.split().count("daemon-reload") == reloads
