"""Check the item "environment": the variable by which the host's own programs find Consul."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator

from host_program import state
from host_program.dns.dnsmasq_conf import forwarded_domains, is_within
from host_program.health import codes
from host_program.health.facts import Facts
from host_program.health.finding import Finding, ok, warn
from host_program.health.probes.names import has_variable
from host_program.settings import APPLY, Host
from host_program.system.files import matching, read_text

OURS = "/etc/profile.d/consul-docker-host.sh"
SHELL_FILES = ("/etc/environment", "/etc/profile", "/etc/profile.d/*.sh")
SYSTEMD_FILES = ("/etc/systemd/system.conf", "/etc/systemd/system.conf.d/*.conf")
DOCKER_FILES = ("/root/.docker/config.json", "/home/*/.docker/config.json")
# Programs read the address of a proxy for HTTP from one of these variables.
PROXY = re.compile(r"^[^#\n]*\b(?:http_proxy|HTTP_PROXY|all_proxy|ALL_PROXY)=[\"']?\S", re.MULTILINE)
EXCEPTION = re.compile(r"\bno_proxy=(.*)", re.IGNORECASE)
FILE_LIMIT = 65536
ENVIRONMENT = "/etc/environment"
IS_SET = ok(f"CONSUL_HTTP_ADDR is set in {ENVIRONMENT}")


def probe_proxies(host: Host) -> tuple[str, ...]:
    """Return the paths of the files, in the order in which they are read."""
    paths = matching(host, *SHELL_FILES, *SYSTEMD_FILES, *DOCKER_FILES)
    # Our own file adds the exceptions to those of the files that a login shell reads before it.
    later = [path for path in paths if path > OURS or not path.startswith("/etc/profile")]
    return tuple(path for path in later if missing_in(host, path))


def missing_in(host: Host, path: str) -> list[str]:
    """Return the exceptions that a file's proxy lacks, in the notation of no_proxy."""
    text = read_text(host.path(path), FILE_LIMIT)
    lists = _docker_exceptions(text) if path.endswith(".json") else _variable_exceptions(text)
    return [item for item in _exempt(host) if not all(_covers(each, item) for each in lists)]


def _exempt(host: Host) -> list[str]:
    """Return what the script "environment" adds to no_proxy."""
    configured = forwarded_domains(state.CONSUL_SERVERS_SAVED.read(host))
    domains = dict.fromkeys((host.built_in.domain, host.built_in.alt_domain, *configured))
    forward = [each for each in domains if each and not is_within(each, ["in-addr.arpa", "ip6.arpa"])]
    return [host.built_in.address, *(f".{each}" for each in forward)]


def _covers(exceptions: str, item: str) -> bool:
    items = re.split(r"[\s,;\"']+", exceptions)
    domains = [each.removeprefix(".") for each in items if each]
    return item in items or "*" in items or (item.startswith(".") and is_within(item[1:], domains))


def _variable_exceptions(text: str) -> list[str]:
    """Return the exceptions as one entry, or no entry if no variable sets a proxy."""
    lines = [line for line in text.splitlines() if not line.lstrip().startswith("#")]
    if not any(PROXY.search(line) for line in lines):
        return []
    return [",".join(match[1].partition("#")[0] for line in lines if (match := EXCEPTION.search(line)))]


def _docker_exceptions(text: str) -> list[str]:
    """Return the exceptions of each proxy in the configuration of Docker's client."""
    try:
        proxies = [each for each in json.loads(text).get("proxies").values() if isinstance(each, dict)]
    except (ValueError, AttributeError, RecursionError):
        return []
    return [str(each.get("noProxy") or "") for each in proxies if each.get("httpProxy") or each.get("allProxy")]


def check(facts: Facts) -> Iterator[Finding]:
    """Check /etc/environment, unless the build switched it off, and the proxies that would get Consul's requests."""
    host = facts.host
    variable = _check_variable(facts) if host.built_in.environment else None
    proxies = [_proxy_warning(host, path) for path in probe_proxies(host)]
    if variable and not (variable is IS_SET and proxies):
        yield variable
    yield from proxies


def _check_variable(facts: Facts) -> Finding:
    obstacle = read_text(facts.host.path(state.API_ELSEWHERE), 1000).strip()
    if has_variable(facts.host):
        is_wrong = facts.consul.is_moved and not obstacle
        return (
            warn(f"CONSUL_HTTP_ADDR in {ENVIRONMENT} is from before Consul's API moved", APPLY) if is_wrong else IS_SET
        )
    is_over = obstacle.startswith("Consul") and facts.consul.agent.is_at_ours and not facts.consul.is_moved
    if obstacle and not is_over:
        return ok(f"CONSUL_HTTP_ADDR is not set in {ENVIRONMENT}: {obstacle}")
    return warn(f"CONSUL_HTTP_ADDR is missing in {ENVIRONMENT}", APPLY)


def _proxy_warning(host: Host, path: str) -> Finding:
    missing = missing_in(host, path)
    text = f"{path} sets a proxy, which also gets the requests for {' and '.join(missing)}"
    listed, code = ",".join(missing), "" if host.built_in.address in missing else codes.PROXY_GETS_NAMES
    if path == ENVIRONMENT and host.built_in.environment:
        return warn(text, APPLY, code)
    if path.endswith(".json"):
        return warn(f"{text} of new containers", f'add "{listed}" to noProxy in {path}', code)
    also = ", then: systemctl daemon-reexec" if path.startswith("/etc/systemd") else ""
    return warn(text, f"add {listed} to no_proxy in {path}{also}", code)
