"""Validate the ports of services, and find the host ports that two of them need.

https://docs.docker.com/reference/compose-file/services/#ports
"""

import contextlib
import ipaddress
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from consul_docker_host.compose.document import Value
from consul_docker_host.compose.project import Project
from consul_docker_host.core.errors import BuildError

SHORT = re.compile(
    r"(?:(?:(?P<host_ip>.*):)?(?P<published>[^:]*):)?(?P<target>[^:/]*)(?:/(?P<protocol>.*))?", re.DOTALL
)
PARTS = ("host_ip", "published", "target", "protocol")
DYNAMIC = "leave out the host's port, so that Docker chooses one, which Consul's SRV records have"
BESIDE_DNS = 'publish it on one address of the host, as in "${ADDRESS}:53:53/udp", and set ADDRESS on each host'


@dataclass(frozen=True, slots=True, kw_only=True)
class Binding:
    """Fixed ports of the host that a service needs; an empty ``address`` stands for all."""

    service: str
    address: str
    protocol: str
    ports: range
    targets: range
    value: Value = field(compare=False)
    is_ipv4_only: bool = field(default=False, compare=False)  # the entry names 0.0.0.0

    def shared(self, other: Binding) -> range:
        """Return the ports that both need."""
        meets = self.protocol == other.protocol and len({self.address, other.address} - {""}) < 2
        meets &= not any(one.is_ipv4_only and ":" in two.address for one, two in ((self, other), (other, self)))
        return range(max(self.ports.start, other.ports.start), min(self.ports.stop, other.ports.stop) if meets else 0)


def read_bindings(project: Project) -> list[Binding]:
    """Return the fixed host ports, and add the malformed entries to the project's errors."""
    found = []
    for name, service in project.services.items():
        for value in service.get("ports").items:
            try:
                binding = _binding(name, value)
            except ValueError:
                remedy = 'write "80", "8080:80" or "127.0.0.1:8080:80/udp", with ports up to 65535'
                project.errors.append(value.mistake(f"{value.text or 'this entry'} is not a valid port", remedy))
                continue
            if binding and service.get("network_mode").text != "host":
                found.append(binding)
                replicas = service.get("scale").text or service.get("deploy").get("replicas").text
                if re.fullmatch("[2-9]|[1-9][0-9]+", replicas):
                    reason = f"the {replicas} containers of {name} cannot share the host's port {binding.ports[0]}"
                    project.errors.append(value.mistake(reason, DYNAMIC))
    # Compose drops an entry that is repeated.
    return list(dict.fromkeys(found))


def resolved_services(project: Project) -> dict[str, dict[str, object]]:
    """Return the services with their `ports` as `docker compose config` prints them; variables stay in the texts."""
    return {
        name: {
            "network_mode": service.get("network_mode").text,
            "ports": [each for value in service.get("ports").items for each in _resolved(value)],
        }
        for name, service in project.services.items()
    }


def _resolved(value: Value) -> Iterator[dict[str, str]]:
    address, published, target, protocol = port_parts(value)
    pairs = [(published, target)]
    with contextlib.suppress(ValueError):
        if len(targets := _range(target)) > 1:
            ports = _range(published) if published else [0] * len(targets)
            pairs = [(str(one), str(other)) for one, other in zip(ports, targets, strict=True)]
    for pair in pairs:
        yield dict(zip(PARTS, (address, *pair, protocol), strict=True))


def port_parts(value: Value) -> list[str]:
    """Return the PARTS of an entry of ports, in the short syntax or the long one."""
    match = value.kind != "mapping" and SHORT.fullmatch(value.text)
    return [(match[key] or "") if match else value.get(key).text for key in PARTS]


def _binding(service: str, value: Value) -> Binding | None:
    parts = port_parts(value)
    if "$" in "".join((value.text, *parts)) or value.kind not in {"string", "number", "mapping"}:
        return None
    address, published, target, protocol = parts
    targets, ports = _range(target), _range(published or "0")
    if protocol.lower() not in {"", "tcp", "udp", "sctp"} or (published and len(targets) not in {1, len(ports)}):
        raise ValueError(value.text)
    parsed = ipaddress.ip_address(address.strip("[]") or 0)
    if not ports.start or len(ports) != len(targets):
        return None
    is_ipv4_only = bool(address) and parsed.is_unspecified and parsed.version == 4
    return Binding(
        service=service,
        address="" if not address or is_ipv4_only else str(parsed),
        protocol=protocol.lower() or "tcp",
        ports=ports,
        targets=targets,
        value=value,
        is_ipv4_only=is_ipv4_only,
    )


def _range(text: str) -> range:
    match = re.fullmatch("([0-9]+)(?:-([0-9]+))?", text)
    if not match or not int(match[1]) <= int(match[2] or match[1]) <= 65535:
        raise ValueError(text)
    return range(int(match[1]), int(match[2] or match[1]) + 1)


def check_bindings(bindings: Sequence[Binding], taken: Mapping[tuple[int, str], str]) -> Iterator[BuildError]:
    """Yield the ports that are needed twice; ``taken`` names the host's own programs by port and protocol."""
    for index, binding in enumerate(bindings):
        for (port, protocol), program in taken.items():
            if port in binding.ports and protocol == binding.protocol and not binding.address:
                remedy = BESIDE_DNS if port == 53 else f"use another one, or {DYNAMIC}"
                yield binding.value.mistake(f"{program} has the host's port {port}", remedy)
        yield from conflicts(binding, bindings[:index], f"use another one, or {DYNAMIC}")


def conflicts(binding: Binding, others: Sequence[Binding], remedy: str) -> Iterator[BuildError]:
    """Yield an error for each of the others that needs one of its ports."""
    for other in others:
        if ports := binding.shared(other):
            reason = f"the host's port {ports[0]} is already published by {other.service} in {other.value.place}"
            yield binding.value.mistake(reason, remedy)
