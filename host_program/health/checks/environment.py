"""Check the item "environment": the variable by which the host's own programs find Consul."""

from __future__ import annotations

from collections.abc import Iterator

from host_program.health import codes
from host_program.health.finding import Finding, coded, ok, warn
from host_program.health.probes import Facts, proxies
from host_program.settings import ELSEWHERE
from host_program.system.files import read_text

ENVIRONMENT = "/etc/environment"


def check(facts: Facts) -> Iterator[Finding]:
    """Check /etc/environment, unless the build switched it off, and the proxies that would get Consul's requests."""
    address = facts.host.built_in.address
    obstacle = read_text(facts.host.path(ELSEWHERE), 1000).strip()
    is_over = obstacle.startswith("Consul") and facts.consul.agent.is_at_ours and not facts.consul.is_moved
    is_wrong = facts.host.built_in.environment and facts.consul.is_moved and not obstacle
    if facts.host.built_in.environment and not facts.has_variable and obstacle and not is_over:
        yield ok(f"CONSUL_HTTP_ADDR is not set in {ENVIRONMENT}: {obstacle}")
    elif facts.host.built_in.environment and not facts.has_variable:
        yield warn("CONSUL_HTTP_ADDR is missing in /etc/environment", "consul-docker-host apply")
    elif is_wrong:
        yield warn(f"CONSUL_HTTP_ADDR in {ENVIRONMENT} is from before Consul's API moved", "consul-docker-host apply")
    for path in facts.proxies:
        missing = proxies.missing_in(facts.host, path)
        yield coded(_proxy_warning(facts, path, missing), "" if address in missing else codes.PROXY_GETS_NAMES)
    if facts.host.built_in.environment and facts.has_variable and not facts.proxies and not is_wrong:
        yield ok("CONSUL_HTTP_ADDR is set in /etc/environment")


def _proxy_warning(facts: Facts, path: str, missing: list[str]) -> Finding:
    text = f"{path} sets a proxy, which also gets the requests for {' and '.join(missing)}"
    listed = ",".join(missing)
    if path == ENVIRONMENT and facts.host.built_in.environment:
        return warn(text, "consul-docker-host apply")
    if path.endswith(".json"):
        return warn(f"{text} of new containers", f'add "{listed}" to noProxy in {path}')
    also = ", then: systemctl daemon-reexec" if path.startswith("/etc/systemd") else ""
    return warn(text, f"add {listed} to no_proxy in {path}{also}")
