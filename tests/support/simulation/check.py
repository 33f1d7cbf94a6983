"""The report of `consul-docker-host check --json` on a fake host."""

from collections.abc import Iterator

from tests.support.simulation.cluster import Cluster
from tests.support.simulation.host import Host

STATES = ("ok", "warn", "broken")


def check_of(host: Host, cluster: Cluster) -> dict:
    lines = [*_of_consul(host, cluster), *_of_applications(host)]
    if host.postponed:
        lines.append(_line("docker", "warn", "Docker's DNS is postponed", host.postponed))
    return {"state": max((line["state"] for line in lines), key=STATES.index), "links": lines}


def _line(name: str, state: str, text: str, code: str = "") -> dict:
    remedy = "" if state == "ok" else "consul-docker-host apply"
    return {"name": name, "state": state, "text": text, "remedy": remedy, "code": code, "application": ""}


def _of_consul(host: Host, cluster: Cluster) -> Iterator[dict]:
    yield _line("consul", "ok", "runs", "consul-current")
    counted = f"{len(cluster.alive)} of {len(cluster.peers)} alive"
    if not host.role:
        yield _line("joined", "warn", "not joined: no server is configured")
    elif not cluster.leader:
        yield _line("joined", "broken", f"no quorum: {counted}")
    else:
        yield _line("joined", "ok", f"leader {cluster.leader.address}:8300")
        yield _line("servers", "ok" if cluster.is_healthy else "warn", counted)


def _of_applications(host: Host) -> Iterator[dict]:
    if problem := host.key_problem():
        yield _line("application", "broken", problem)
    for name in host.selected():
        state, text, code = _of_application(host, name)
        yield _line("application", state, f"{name}: {text}", code) | {"application": name}


def _of_application(host: Host, name: str) -> tuple[str, str, str]:
    if name in host.errors:
        return "broken", host.errors[name], ""
    if name not in host.containers:
        return "broken", "has not been started", "application-not-started"
    if name in host.unmounted or host.is_replaced(name):
        return "broken", "is not in DNS because of its data", ""
    if name not in host.serving():
        return "broken", f"{name}-main-1 has exited with 1", ""
    if host.containers[name] != host.wanted(name):
        return "warn", "serves, but its files or secrets have changed since its start", "application-outdated"
    return "ok", "serves", ""
