"""Read the instances of the cluster's services, with their health, from any server."""

from __future__ import annotations

from concurrent import futures
from functools import partial
from typing import Any, NamedTuple
from urllib.parse import quote

from host_program.consul import account, api
from host_program.settings import Host
from host_program.system.http import Address
from host_program.system.output import PROGRAM, Failure, clean
from host_program.system.threads import start_thread

# The first of these that the host has may read most. Only root reads their files; others get the default token's view.
TOKENS = ("MANAGEMENT_TOKEN_FILE", "DNS_TOKEN_FILE", "AGENT_TOKEN_FILE")
SECONDS = 15.0
AT_ONCE = 8
SEVERITY = {"passing": 0, "warning": 1, "critical": 2}


class Instance(NamedTuple):
    """A service on a node; ``failing`` are the checks of either that do not pass, the worst first."""

    service: str
    node: str
    ident: str
    address: str
    port: int
    meta: dict[str, str]
    failing: list[dict[str, Any]]
    tags: tuple[str, ...] = ()

    @property
    def health(self) -> str:
        """The worst status of its checks."""
        return str(self.failing[0]["Status"]) if self.failing else "passing"


class Reader:
    """The catalogue as this host may read it. Its methods raise Failure if Consul does not answer."""

    def __init__(self, host: Host, seconds: float = SECONDS) -> None:
        self._host, self._seconds = host, seconds
        self._token = next(filter(None, (api.read_token(host, key) for key in TOKENS)), "")
        self._trusted = account.trusted(host) if self._token else frozenset()

    def named(self, name: str) -> list[Instance]:
        """Return the instances of one service."""
        entries = self._ask(f"health/service/{quote(name, safe='', errors='replace')}")
        return sorted(
            (_instance(each["Node"], each["Service"], _failing(each["Checks"] or ())) for each in entries or ()),
            key=_order,
        )

    def tags(self) -> dict[str, list[str]]:
        """Return the names of all services, each with the tags of all its instances."""
        return {name: tags or [] for name, tags in self._ask("catalog/services").items()}

    def everything(self) -> list[Instance]:
        """Return the instances of all services. Consul has no stable endpoint for that, so each node is asked for."""
        names = [str(each["Node"]) for each in self._ask("catalog/nodes") or ()]
        at = api.expected(self._host)
        checks = [start_thread(partial(self._ask, f"health/state/{status}", at)) for status in ("critical", "warning")]
        nodes = self._nodes(names, at)
        failing: dict[tuple[str, str], list[dict[str, Any]]] = {}
        for check in (check for each in checks for check in each.result() or ()):
            failing.setdefault((check["Node"], check["ServiceID"]), []).append(check)
        instances: list[Instance] = []
        for each in nodes:
            node, of_node = each["Node"], failing.get((each["Node"]["Node"], ""), [])
            for ident, service in (each["Services"] or {}).items():
                own = of_node + failing.get((node["Node"], ident), [])
                instances.append(_instance(node, service, own and _failing(own)))
        return sorted(instances, key=_order)

    def update_outputs(self, instances: list[Instance]) -> None:
        """Give this host's failing checks the agent's output, which the catalog gets after check_update_interval."""
        checks = [check for each in instances for check in each.failing]
        own = api.ask(self._host, "agent/checks", token=self._token, trusted=self._trusted) if checks else None
        for check in checks:
            latest = own.pick(check.get("CheckID", "")) if own else None
            if isinstance(latest, dict) and all(latest.get(key) == check.get(key) for key in ("Node", "Status")):
                check["Output"] = latest.get("Output")

    def _nodes(self, names: list[str], at: Address | None) -> list[dict[str, Any]]:
        paths = [f"catalog/node/{quote(name, safe='')}" for name in names]
        with futures.ThreadPoolExecutor(AT_ONCE) as pool:
            try:
                # A node may have left meanwhile.
                return list(filter(None, pool.map(partial(self._ask, at=at), paths, timeout=4 * self._seconds)))
            except futures.TimeoutError:
                raise Failure(f"reading the catalog has timed out; see {PROGRAM} check") from None

    def _ask(self, path: str, at: Address | None = None) -> Any:
        answer = api.ask(
            self._host, f"{path}?stale", token=self._token, seconds=self._seconds, at=at, trusted=self._trusted
        )
        if answer.is_refused:
            raise Failure(f"Consul refuses to list services; as root, {TOKENS[1]} needs a token that may read them")
        if not api.require(answer).is_ok:
            raise Failure(f"Consul does not answer, or reaches no server; see {PROGRAM} check")
        return answer.value


def _failing(checks: Any) -> list[dict[str, Any]]:
    return sorted((each for each in checks if SEVERITY.get(each["Status"])), key=lambda each: -SEVERITY[each["Status"]])


def _instance(node: dict[str, Any], service: dict[str, Any], failing: list[dict[str, Any]]) -> Instance:
    address = service.get("Address") or node["Address"]
    meta, tags = service["Meta"] or {}, tuple(service.get("Tags") or ())
    # Consul leaves out a port of 0.
    port = service.get("Port", 0)
    return Instance(service["Service"], node["Node"], service["ID"], address, port, meta, failing, tags)


def _order(instance: Instance) -> tuple[str, str, str]:
    return instance[:3]


def output_of(check: dict[str, Any]) -> str:
    """Return what a check has reported; a maintenance has its reason in the notes."""
    return clean(str(check.get("Output") or check.get("Notes") or ""))
