"""A Consul whose own DNS has port 53 starts beside dnsmasq, whichever comes first, and dnsmasq passes its names on."""

import contextlib
import os
import signal
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from consul_docker_host.testbed.speed import scaled
from host_program.system import dns_client, netns
from tests.host.conftest import SCRIPTS, FakeHost, needs_root
from tests.host.consul.test_layers import NETWORK, OURS
from tests.host.faults_existing import existing
from tests.host.judge import Judge, start_judge
from tests.support.packages import NAME

FILES = {
    "the default addresses": "",
    "addresses for all clients": 'client_addr = "127.0.0.1 10.0.0.5"',
    "our address among those for all clients": f'client_addr = "{OURS} 127.0.0.1"',
    "an address for DNS": 'addresses { dns = "127.0.0.1" }',
    "an address of another interface for DNS": 'addresses { dns = "10.0.0.5" }',
    "a template": 'client_addr = "127.0.0.1 {{ GetInterfaceIP `uplink` }}"',
}
SERVER = 'server = true\nbootstrap_expect = 1\nperformance { raft_multiplier = 1 }\nbind_addr = "10.0.0.5"\n'


@contextlib.contextmanager
def both(host: FakeHost) -> Iterator[Judge]:
    """Start dnsmasq and then Consul, each with what is rendered for it, in a network of their own."""
    run, data, pid = host.root / f"run/{NAME}", host.root / "opt/consul", host.root / "dnsmasq.pid"
    data.mkdir(parents=True)
    words = host.read(f"run/{NAME}/dnsmasq.env").partition('"')[2].rstrip('"\n').split()
    about = ("--listen-address", "--bind", "--except", "--servers-file", "--port")
    chosen = " ".join(word for word in words if word.startswith(about))
    options = f"--conf-file=/dev/null --conf-dir={host.root}/etc/dnsmasq.d --no-resolv --no-hosts --user=root"
    network = f"{NETWORK} && dnsmasq {options} --pid-file={pid} {chosen}"
    folders = (run / "base.d", host.root / "etc/consul.d", run / "consul.d")
    arguments = [f"-data-dir={data}", *(f"-config-dir={folder}" for folder in folders)]
    judge = start_judge(arguments, host.root / "log", network=network, address=OURS)
    try:
        yield judge
    finally:
        judge.end()
        end_process(pid)


def end_process(pid: Path) -> None:
    with contextlib.suppress(OSError, ValueError):
        os.kill(int(pid.read_text()), signal.SIGKILL)


@needs_root
@pytest.mark.parametrize("text", FILES.values(), ids=FILES.keys())
@pytest.mark.slow
def test_both_start_and_containers_get_consuls_names(host: FakeHost, text: str) -> None:
    for path, content in existing(f"ports {{ dns = 53 }}\n{SERVER}{text}\n"):
        host.write(path, content)
    host.write(f"var/lib/{NAME}/living-consul", "10.0.0.5\n")
    host.write("usr/lib/systemd/system/dnsmasq.service", "[Service]\nExecStart=/usr/sbin/dnsmasq -k\n")
    host.script("render", "consul", "--render")
    host.script("resolver", "apply")
    host.script("dnsmasq", "--now", "none")

    with both(host) as judge:
        places = judge.ask()["DNSAddrs"]
        assert places
        assert not any(OURS in place for place in places)
        end = time.monotonic() + scaled(20)
        reply = None
        while not (reply and reply.is_known) and time.monotonic() < end:
            time.sleep(0.1)
            reply = netns.inside(judge.network, lambda: dns_client.ask(OURS, 53, "consul.service.consul"))
        assert reply, judge.log.read_text()
        assert reply.is_known, judge.log.read_text()
        # It would refuse Consul's names until Consul answers.
        away = str(host.root / SCRIPTS / "dns-gate")
        host.run(["nsenter", f"--net={judge.network}", away, "wait"], seconds=5)
