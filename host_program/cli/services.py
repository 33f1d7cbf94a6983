"""The command "services": this host's containers, or with --all every instance in the cluster."""

from __future__ import annotations

from typing import Any

from host_program.cli import USAGE
from host_program.consul import missing
from host_program.consul.admin.instances import Instance, Reader, output_of
from host_program.settings import Host
from host_program.system.http import with_port
from host_program.system.output import PROGRAM, Failure, say_large_json, say_table, shorten

ALL, JSON = "--all", "--json"
HEADINGS = ("SERVICE", "HOST", "ADDRESS", "HEALTH", "ID", "FAILING CHECK")


def main(host: Host, arguments: list[str]) -> int:
    """Print the services; change nothing."""
    names = [each for each in arguments if each not in {ALL, JSON}]
    wrong = [each for each in names if each.startswith("-") or not each] or names[int(ALL in arguments) :]
    if wrong:
        takes = f"{JSON}, and {ALL} with at most one name"
        raise Failure(f'services takes {takes}, not "{wrong[0]}"; see {PROGRAM} services --help', USAGE)
    try:
        return _show(host, arguments, names)
    except Failure as failure:
        lacking = missing.consul(host) or (None if ALL in arguments else missing.engine())
        raise (Failure(str(lacking)) if lacking else failure) from None


def _show(host: Host, arguments: list[str], names: list[str]) -> int:
    if ALL not in arguments:
        from host_program.containers.registrar import services  # noqa: PLC0415 - importing it takes time

        return services.main(host, arguments)
    instances = _read(
        host, names[0].removesuffix(".").removesuffix(f".service.{host.built_in.domain}") if names else ""
    )
    if JSON in arguments:
        say_large_json({"version": 1, "instances": [_as_json(each) for each in instances]})
    else:
        say_table([HEADINGS, *map(_row, instances)])
    if names and not instances:
        raise Failure(f'there is no service "{shorten(names[0])}"; {PROGRAM} services {ALL} lists all')
    return 0


def _read(host: Host, name: str) -> list[Instance]:
    try:
        reader = Reader(host)
        instances = reader.named(name) if name else reader.everything()
        reader.update_outputs(instances)
    except (KeyError, TypeError, AttributeError):
        raise Failure(f"the answer is not that of Consul's catalog; see {PROGRAM} check") from None
    return instances


def _row(instance: Instance) -> tuple[str, ...]:
    failing = ""
    if instance.failing:
        worst = instance.failing[0]
        output = output_of(worst) or f"run {PROGRAM} services on {instance.node}"
        failing = shorten(f"{worst.get('Name')}: {output}")
    address = with_port(instance.address, instance.port)
    return instance.service, instance.node, address, instance.health, instance.ident, failing


def _as_json(instance: Instance) -> dict[str, Any]:
    return {
        "service": instance.service,
        "host": instance.node,
        "address": instance.address,
        "port": instance.port,
        "health": instance.health,
        "id": instance.ident,
        "failing_checks": [
            {"name": each.get("Name"), "status": each["Status"], "output": output_of(each)} for each in instance.failing
        ],
    }
