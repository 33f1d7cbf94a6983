"""state.py lists every state file, whichever language uses it."""

import re

from host_program import state
from tests.host.conftest import REPOSITORY

PROGRAM = REPOSITORY / "host_program"
NAMED = re.compile(r"(\$RUN|\$STATE|\$state|run/consul-docker-host|var/lib/consul-docker-host)/([a-z][a-z.-]*[a-z])\b")


def test_scripts_and_units_name_only_listed_files() -> None:
    directories = (REPOSITORY / "files/usr/lib", REPOSITORY / "files/etc", REPOSITORY / "packaging/scripts")
    paths = [path for each in directories for path in each.rglob("*") if path.is_file() and path.suffix != ".py"]
    named = {
        f"{state.RUN if 'run' in directory.lower() else state.STATE}/{name.removesuffix('.new')}"
        for path in paths
        for directory, name in NAMED.findall(path.read_text())
    }
    assert len(named) > 30
    assert named - state.WRITERS.keys() == set()


def test_no_other_module_makes_the_path_of_a_state_file() -> None:
    made = re.compile(r"\{(state\.)?(RUN|STATE)\}/[a-z]")
    modules = [path for path in PROGRAM.rglob("*.py") if path.name != "state.py"]
    assert [path.name for path in modules if made.search(path.read_text())] == []


def test_the_stored_names_of_the_releases_are_kept() -> None:
    released = """
        api-elsewhere before closed-before consul consul.address consul.servers consul.version cut-off
        daemon.json.before daemon.json.written dnsmasq-everywhere dnsmasq-off docker-made edited environment-made
        everywhere-server guard.nft living-consul loopback-server on-loopback other-agent other-link other-registrar
        policy.cil preload preset-due refused-containers rendered served-consul site-names user-made
    """
    assert {f"{state.STATE}/{name}" for name in released.split()} <= state.WRITERS.keys()
