"""Put records on the fake hosts that earlier releases have left there, and that the deploy must still read."""

import json
from collections.abc import Iterator
from contextlib import contextmanager

from tests.support.simulation.events import Result
from tests.support.simulation.fleet import SimulatedFleet
from tests.support.simulation.host import PAST_SECRETS, RECORDS, Host

HISTORY = f"{RECORDS}history.json"
RECORD = f"{RECORDS}revision.json"
# Release 0.6.0 wrote none of these.
LATER_FILES = (RECORD, PAST_SECRETS, "/var/lib/consul-docker-host-data-id")


@contextmanager
def edited(host: Host, path: str) -> Iterator[dict]:
    """Yield the content of a host's JSON file, and store it afterwards."""
    content = json.loads(host.read(path))
    yield content
    host.files[path] = json.dumps(content).encode()


def deploy_with_history_only(fleet: SimulatedFleet, **options) -> Result:
    """Deploy, and leave only the entries in history.json, as release 0.6.0 did.

    For that release, a version had served on a host after any successful deploy, also one with --limit.
    """
    before = fleet.world.snapshot()
    result = fleet.deploy(**options)
    for name, host in fleet.hosts.items():
        kept = {path: content for path, content in before[name].files.items() if path.startswith(LATER_FILES)}
        host.files = {path: content for path, content in host.files.items() if not path.startswith(LATER_FILES)} | kept
        if result.code == 0 and host.read(HISTORY) != before[name].read(HISTORY):
            with edited(host, HISTORY) as history:
                history["releases"][-1]["result"] = "served"
    return result


def accept_hotfix(fleet: SimulatedFleet, name: str) -> None:
    """Record the version that somebody has installed by hand on one host as accepted, as release 0.7.0 did.

    Call this after the deploy that has found the version there.
    """
    with edited(fleet.hosts[name], HISTORY) as history:
        entries = history["releases"]
        at = next(at for at, each in enumerate(entries) if each["result"] == "found")
        found = entries[at]
        is_deployed = entries[-1]["version"] == found["version"]
        entries[at:] = [] if is_deployed else [found | {"result": "served"}, *entries[at + 1 :]]
    build = {"name": found["name"], "number": found["version"], "digests": {found["family"]: found["digest"]}}
    for host in fleet.hosts.values():
        with edited(host, RECORD) as record:
            revision = record["revision"]
            former = revision["accepted"][-1]
            revision["accepted"].append(former | {"build": build, "placement": {name: former["placement"][name]}})
            revision |= {"is_accepted": True} if is_deployed else {"target": build}
            if is_deployed and host.name == name:
                record["seen"] = found["time"]


def store_numbers_with_revision(fleet: SimulatedFleet) -> None:
    """Give each build in the record its rpm's whole version as its number, as release 0.7.0 did."""
    for host in fleet.hosts.values():
        with edited(host, RECORD) as record:
            revision = record["revision"]
            for build in (revision["build"], revision["target"], *(each["build"] for each in revision["accepted"])):
                build["number"] += f"-{fleet.project.build.revision}"
                build["digests"].pop("revision", None)
