"""Put the changes of all subjects in order: what `plan` prints and `apply` executes.

Each subject is observed when its turn comes, so that `apply` sees what the earlier changes have done.
"""

from __future__ import annotations

import contextlib
import enum
import io
from collections.abc import Iterator, Sequence
from functools import cached_property

from host_program import overlay, restarts, state
from host_program.applications import plan as applications_plan
from host_program.applications import project
from host_program.consul import running, secret_files
from host_program.consul.rendering import render as consul_render
from host_program.consul.restarting import restart as consul_restart
from host_program.containers import docker_dns
from host_program.dns import plan as dns_plan
from host_program.firewall import firewall_block, metadata, port_facts
from host_program.firewall import plan as firewall_plan
from host_program.settings import Host, load_host, shell
from host_program.system import changes, process_table, queries, scripts, systemd, unit_files
from host_program.system.changes import Change
from host_program.system.files import locked, read_text
from host_program.system.output import PROGRAM, say
from host_program.system.process import have, run

TARGET = f"{PROGRAM}.target"
RELOAD = changes.command("systemd", "reload systemd's units", "systemctl", "daemon-reload", seconds=120)


class Mode(enum.Enum):
    """Who applies the settings, by the option of `apply`."""

    ADMINISTRATOR = ""
    # Only the files below /run are written.
    RENDER = "--render"
    # Consul is restarted only if it gains something and its cluster allows it, and little is printed.
    PACKAGE = "--package"


class Reconciliation:
    """One pass over a host. With ``is_dry`` the caller executes no change, and no lock is taken.

    ``is_reloaded`` says that the caller has just reloaded systemd's units. ``updating`` are the applications whose
    units it has just restarted.
    """

    def __init__(
        self,
        host: Host,
        mode: Mode = Mode.ADMINISTRATOR,
        *,
        is_dry: bool = False,
        is_reloaded: bool = False,
        updating: Sequence[project.Application] = (),
    ) -> None:
        self.host = host
        self.mode = mode
        self.is_dry = is_dry
        self._is_reloaded = is_reloaded
        self._consul = consul_render.Plan()
        self.is_consul_started = False
        self.applications = list(updating)
        self._is_updating = bool(updating)
        self._yielded: list[Change] = []
        self._is_booted = not host.root and systemd.is_booted(host)
        self._is_image = not host.root and not self._is_booted and mode is not Mode.RENDER

    @property
    def problems(self) -> list[str]:
        """What the changes so far have found wrong with the settings or their files; the rest is applied."""
        lines = (*self.host.problems, secret_files.line_problem(self.host), project.key_problem(self.host))
        return [*(str(line) for line in lines if line), *self._consul.problems]

    @property
    def is_ok(self) -> bool:
        """Whether every setting can be applied."""
        return self._consul.is_ok and not self.host.problems and not project.key_problem(self.host)

    def changes(self) -> Iterator[Change]:
        """Yield the changes in their order."""
        queries.forget()
        for change in queries.if_answered(self._configure_image() if self._is_image else self._configure()):
            # No unit depends on the guard's rules.
            if change.subject not in {firewall_plan.SUBJECT, "ports"}:
                self._yielded.append(change)
            is_quiet = self.mode is Mode.PACKAGE and change.subject not in {"consul", "ports"}
            yield _quietly(change) if is_quiet else change

    def _configure_image(self) -> Iterator[Change]:
        """Write only what lasts. The files of Consul and dnsmasq would have the build machine's name and servers."""
        yield from shell.save(self.host)
        yield from self._change_system_files()

    def _configure(self) -> Iterator[Change]:
        """Write the files, and activate them on a running host."""
        with self._locked(state.CONSUL_LOCK):
            consul = self._consul = consul_render.plan(self.host, mode="render" if self.mode is Mode.RENDER else "now")
            yield from consul.changes
        if self._may_be_blocked():
            yield from firewall_block.changes(self.host)
        clear_stale_markers = self.mode is Mode.ADMINISTRATOR
        with self._locked(state.DNSMASQ_LOCK):
            dnsmasq = dns_plan.dnsmasq(self.host, consul_servers=consul.dns_servers, forget_servers=clear_stale_markers)
            if self.mode is Mode.RENDER:
                yield from (change for change in dnsmasq.changes if not change.path.startswith(state.SAVED))
                return
            yield from dnsmasq.changes
        yield from shell.save(self.host)
        # A registrar that is stopped now has no claim to the containers any more.
        if (
            clear_stale_markers
            and state.OTHER_REGISTRAR.exists(self.host)
            and not process_table.other_registrars(self.host)
        ):
            yield from changes.remove(self.host, "registrator", state.OTHER_REGISTRAR)
        yield from self._change_system_files()
        if self._is_booted:
            yield from self._activate(dnsmasq)

    def _change_system_files(self) -> Iterator[Change]:
        if self.host.built_in.environment and not scripts.ask(self.host, "environment", "check", seconds=30).is_ok:
            yield self._script("environment", "update /etc/environment", "environment", "apply")
        yield from docker_dns.changes(self.host)

    def _activate(self, dnsmasq: dns_plan.DnsmasqPlan) -> Iterator[Change]:
        """Bring the running system in line with the files."""
        # A removal that was aborted has left it.
        yield from changes.remove(self.host, "systemd", state.REMOVED)
        if self.mode is Mode.PACKAGE and (self._yielded or not self._is_reloaded):
            yield RELOAD
        units = self._show_units()
        # A target that the administrator has disabled and stopped is not started.
        if not _is_up(units, TARGET) and not systemd.is_enabled(TARGET):
            yield from self._reload(units)
            return
        if self.mode is Mode.PACKAGE:
            yield self._script("address", "choose the interface", "link", "place")
            self.host = load_host(self.host.root)
        built_in = self.host.built_in
        if not scripts.ask(self.host, "link", "check", seconds=30).is_ok:
            yield self._script("address", f"add {built_in.address} to {built_in.interface}", "link", "up")
        yield from self._guard(dnsmasq)
        yield from self._close_ports()
        yield from self._manager_environment()
        # A DNS server that listens at every address of this host has taken a new one as well by now.
        if self._yielded and not self.is_dry:
            with self._locked(state.DNSMASQ_LOCK):
                first, dnsmasq = dnsmasq, dns_plan.dnsmasq(self.host)
                yield from dnsmasq.changes
            if dnsmasq.local_networks_only != first.local_networks_only:
                yield from self._guard(dnsmasq)
        yield from dns_plan.resolver(self.host, dnsmasq)
        if dnsmasq.holder and self.mode is Mode.PACKAGE:
            text = f"dnsmasq does not answer at {built_in.address}, because {dnsmasq.holder} listens there"
            say(f"{PROGRAM}: {text}; {PROGRAM} check reports how to change that")
        yield from self._restart(units)

    def _guard(self, dnsmasq: dns_plan.DnsmasqPlan) -> Iterator[Change]:
        if self.host.built_in.guard:
            with self._locked(state.GUARD_LOCK):
                yield from metadata.record(self.host)
                # A module that the kernel lacked may be there by now.
                yield from firewall_plan.make(
                    self.host, local_networks_only=dnsmasq.local_networks_only, retry_missing=not self.is_dry
                ).changes

    def _close_ports(self) -> Iterator[Change]:
        if self.host.built_in.guard and (project.shipped(self.host) or port_facts.recorded(self.host)):
            from host_program.applications import closing  # noqa: PLC0415 - most hosts have no application

            yield from closing.changes(self.host, is_dry=self.is_dry)

    def _restart(self, units: dict[str, systemd.Unit]) -> Iterator[Change]:
        """Restart what runs with other files, and start what is stopped."""
        host = self.host
        pending = tuple(self._yielded) if self.is_dry else ()
        running.amend_records(host)
        yield from self._reload(units)
        yield from overlay.after_upgrade(host)
        started = consul_restart.last_start(host)
        # This waits for dnsmasq. If both restarted together, a query would wait for one and then for the other.
        yield from dns_plan.restart(host, pending)
        yield from consul_restart.changes(host, pending, is_package=self.mode is Mode.PACKAGE)
        if host.built_in.registrator:
            yield from restarts.restart_if_stale(host, restarts.registrar(host), pending)
        if not self._is_updating:
            self.applications = applications_plan.outdated(host)
            yield from map(applications_plan.restart, self.applications)
        stopped = self._stopped(units)
        self.is_consul_started = consul_restart.last_start(host) != started or host.built_in.consul_unit in stopped
        if stopped or self._yielded:
            text = f"start {', '.join(stopped) or TARGET}"
            yield changes.command("systemd", text, "systemctl", "--no-block", "start", TARGET)

    def _reload(self, units: dict[str, systemd.Unit]) -> Iterator[Change]:
        """Let the generator fit the units to the host again, unless nothing is to do: it costs more than all else."""
        if self.mode is Mode.PACKAGE:
            return
        inputs = (restarts.consul(self.host), restarts.DNSMASQ)
        is_stale = any(_is_up(units, each.unit) and restarts.is_stale(self.host, each) for each in inputs)
        if self._yielded or is_stale or self._stopped(units) or any(unit.needs_reload for unit in units.values()):
            yield RELOAD

    def _show_units(self) -> dict[str, systemd.Unit]:
        return systemd.show(*self._lasting_units, *_generated_units(self.host), seconds=30)

    @cached_property
    def _lasting_units(self) -> list[str]:
        """The target, and what stays active of the units that it wants; applications have a plan of their own."""
        target = unit_files.load(self.host, TARGET)
        wanted = (name for entry in target.all("Wants", "Unit") for name in entry.value.split()) if target else ()
        lasting = (name for name in wanted if "@" not in name and _is_lasting(self.host, name))
        return list(dict.fromkeys((TARGET, *lasting, self.host.built_in.consul_unit, systemd.DNSMASQ)))

    def _stopped(self, units: dict[str, systemd.Unit]) -> list[str]:
        """Return the units that the target would start."""
        host, consul = self.host, self.host.built_in.consul_unit
        has_engine = have("docker") or have("podman")
        wanted = {
            **dict.fromkeys((*self._lasting_units, *_generated_units(host)), True),
            consul: not state.OTHER_AGENT.exists(host) and (consul == "consul.service" or has_engine),
            systemd.DNSMASQ: not state.DNSMASQ_OFF.exists(host),
            systemd.REGISTRATOR: has_engine and not state.OTHER_REGISTRAR.exists(host),
        }
        shown = (units.get(name) or systemd.Unit(name) for name, is_wanted in wanted.items() if is_wanted)
        return [unit.name for unit in shown if not (unit.is_missing or unit.is_masked or unit.active in systemd.UP)]

    def _manager_environment(self) -> Iterator[Change]:
        """Let services that start from now on find Consul."""
        built_in = self.host.built_in
        if not built_in.environment or state.API_ELSEWHERE.exists(self.host):
            return
        wanted = (
            f"CONSUL_HTTP_ADDR={built_in.address}:{built_in.http_port}",
            f"CONSUL_RPC_ADDR={built_in.address}:8400",
        )
        if not set(wanted) <= set(run("systemctl", "show-environment", seconds=30).out.splitlines()):
            yield changes.command("environment", f"give services {wanted[0]}", "systemctl", "set-environment", *wanted)

    def _may_be_blocked(self) -> bool:
        """Return whether other firewalls have to be traced; a first installation has done that already."""
        if state.FIREWALL_BLOCK.exists(self.host):
            return True
        if not self._is_booted or self.mode is Mode.RENDER:
            return False
        line = f"nameserver {self.host.built_in.address}"
        files = ("/etc/resolv.conf", "/run/systemd/resolve/resolv.conf")
        return self.mode is Mode.ADMINISTRATOR or any(line in read_text(path) for path in files)

    @contextlib.contextmanager
    def _locked(self, lock: state.StateFile) -> Iterator[None]:
        """Keep a starting unit from writing the same files; whoever comes last has read the newest settings."""
        if self.is_dry:
            yield
            return
        with locked(self.host.path(lock)):
            self.host = load_host(self.host.root)
            yield

    def _script(self, subject: str, text: str, *argv: str) -> Change:
        return Change(subject, text, lambda: scripts.execute(self.host, *argv))


def _generated_units(host: Host) -> list[str]:
    """Return the units that the generator adds to the target for these settings; it may have seen earlier ones."""
    is_wanted = {
        "join.service": host.awaits_join,
        "upkeep.timer": host.member is not None,
        "backup.timer": bool(host.values["BACKUP_DIR"]),
        "metrics.timer": bool(host.values["METRICS_FILE"]),
    }
    return [f"{PROGRAM}-{name}" for name in is_wanted if is_wanted[name]]


def _is_lasting(host: Host, name: str) -> bool:
    unit = unit_files.load(host, name) if name.endswith(".service") else None
    return unit is None or unit.last("RemainAfterExit") == "yes" or unit.last("Restart") == "always"


def _is_up(units: dict[str, systemd.Unit], name: str) -> bool:
    return name in units and units[name].active in systemd.UP


def _quietly(change: Change) -> Change:
    """Return the change without its output; a package manager shows only Consul, closed ports, and what fails."""

    def execute() -> None:
        with contextlib.redirect_stdout(io.StringIO()):
            change.execute()

    return change._replace(execute=execute, done="")
