"""Each layout gets the recorded files, byte for byte: an upgrade restarts dnsmasq for any change of its arguments."""

import json
from pathlib import Path

import pytest

from host_program.dns import plan
from host_program.settings import load_host
from tests.host.conftest import HOST_PATH, SCRIPTS, FakeHost
from tests.host.dns.kit import apply, boot, explain, update
from tests.host.dns.layouts import GROUPS, lay_out, recorded

GOLDEN = Path(__file__).with_name("golden")
SHIPPED = (f"{SCRIPTS}/defaults.json", f"{SCRIPTS}/templates/dnsmasq.conf", "etc/dnsmasq.d/consul.conf")


@pytest.mark.parametrize("group", GROUPS)
def test_the_files_are_those_of_the_record(
    rendered: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest, group: str
) -> None:
    monkeypatch.setenv("PATH", f"{tmp_path}:{HOST_PATH}")
    made = {}
    for number, (name, files) in enumerate(GROUPS[group].items()):
        host = FakeHost(root=tmp_path / str(number), fakes=tmp_path)
        lay_out(host.root, {path: (rendered / path).read_text() for path in SHIPPED} | files)
        boot(host)
        update(host)
        apply(host)
        made[name] = {"decision": explain(host), **recorded(host.root)}
        again = plan.dnsmasq(load_host(str(host.root))).changes
        assert [change.text for change in again if not change.path.endswith("-seen")] == [], name
        host.fail_on_unknown_questions()
    file = GOLDEN / f"{group}.json"
    if request.config.getoption("--rewrite-golden"):
        file.write_text(json.dumps(made, indent=2) + "\n")
    assert made == json.loads(file.read_text()), "if the change is meant, run this test with --rewrite-golden"
