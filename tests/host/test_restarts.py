"""A service is stale when its files differ from those of its start, also by the records of an earlier release."""

import random
import subprocess

import pytest

from host_program import restarts, state
from host_program.settings import load_host
from host_program.system.changes import Change
from tests.host.conftest import SCRIPTS, FakeHost

RUN = "run/consul-docker-host"


@pytest.mark.parametrize("size", [0, 1, 255, 256, 65535, 65536, 300_000])
def test_the_checksum_is_that_of_cksum(size: int) -> None:
    content = random.Random(size).randbytes(size)  # noqa: S311
    printed = subprocess.run(["cksum"], input=content, capture_output=True, check=True).stdout
    assert restarts.checksum(content) == printed.decode()


def test_the_record_of_an_earlier_release_is_current(host: FakeHost) -> None:
    """Its shell joined the files in this order; another checksum would restart every server at the upgrade."""
    names = ("base.d/agent.json", "base.d/host.json", "base.d/tls.json", "consul.d/join.json", "consul.d/tls.json")
    for name in (*names, "base.d/token-agent.json"):
        host.write(f"{RUN}/{name}", name)
    host.run(f"cd {RUN}; cat {' '.join(names)} | cksum >consul-ours.started")
    loaded = load_host(str(host.root))
    assert not restarts.is_stale(loaded, restarts.consul_ours(loaded))


@pytest.mark.parametrize(
    ("changed", "is_existing", "stale"),
    [
        (f"{RUN}/consul.d/join.json", False, {"consul", "consul_ours"}),
        ("etc/consul.d/own.hcl", False, {"consul"}),
        ("etc/consul.d/own.hcl", True, set()),
        (f"{RUN}/consul.d/token-agent.json", False, {"consul_reloaded"}),
        (f"{RUN}/tls/cert.pem", False, {"consul_reloaded"}),
        (f"{SCRIPTS}/host_program/system/http.py", False, {"registrar"}),
    ],
)
def test_a_file_makes_stale_what_reads_it(host: FakeHost, changed: str, stale: set[str], *, is_existing: bool) -> None:
    if is_existing:
        host.write(state.EXISTING_CONSUL[1:], "")
    loaded = load_host(str(host.root))
    inputs = {
        name: getattr(restarts, name)(loaded) for name in ("consul", "consul_ours", "consul_reloaded", "registrar")
    }
    restarts.record(loaded, inputs["consul"])
    restarts.record(loaded, inputs["registrar"])
    assert not [name for name, each in inputs.items() if restarts.is_stale(loaded, each)]

    planned = [Change("consul", "write", lambda: None, f"/{changed}")]
    assert {name for name, each in inputs.items() if restarts.is_stale(loaded, each, planned)} == stale
    host.write(changed, "changed")
    assert {name for name, each in inputs.items() if restarts.is_stale(loaded, each)} == stale


def test_only_root_reads_a_record(host: FakeHost) -> None:
    """A secret could be guessed from it, and the first release left records that everybody can read."""
    record = host.write(state.CONSUL_STARTED[1:], "0 0\n")
    record.chmod(0o644)
    loaded = load_host(str(host.root))
    restarts.record(loaded, restarts.consul(loaded))
    assert record.stat().st_mode & 0o777 == 0o600
