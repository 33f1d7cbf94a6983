"""The command "services": this host's containers, or with --all every instance in the cluster."""

from __future__ import annotations

from typing import Any

from host_program.cli.commands import USAGE
from host_program.consul import missing
from host_program.consul.admin.instances import Instance, Reader, output_of
from host_program.settings import Host
from host_program.system.http import with_port
from host_program.system.output import PROGRAM, Failure, say_large_json, say_table, shorten

HEADINGS = ("SERVICE", "HOST", "ADDRESS", "HEALTH", "ID", "FAILING CHECK")


def main(host: Host, *, all: bool = False, json: bool = False, name: str = "") -> int:  # noqa: A002
    """Print the services; change nothing."""
    if name and not all:
        raise Failure(f"services takes a name only with --all; see {PROGRAM} services --help", USAGE)
    try:
        if all:
            return _show_instances(host, name, is_json=json)
        from host_program.containers.registrar import services  # noqa: PLC0415 - importing it takes time

        return services.main(host, is_json=json)
    except Failure as failure:
        lacking = missing.consul(host) or (None if all else missing.engine())
        raise (Failure(str(lacking)) if lacking else failure) from None


def _show_instances(host: Host, name: str, *, is_json: bool) -> int:
    instances = _read(host, name.removesuffix(".").removesuffix(f".service.{host.built_in.domain}"))
    if is_json:
        say_large_json({"version": 1, "instances": [_as_json(each) for each in instances]})
    else:
        say_table([HEADINGS, *map(_row, instances)])
    if name and not instances:
        raise Failure(f'there is no service "{shorten(name)}"; {PROGRAM} services --all lists all')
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
