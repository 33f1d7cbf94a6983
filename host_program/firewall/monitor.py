"""The watch: restore interface, address and rules, and admit new bridges.

It sleeps until the kernel reports a change. A container that starts or ends changes only the copy of the interfaces in
memory; the host is observed again when the policy would differ, and once a minute. A host with private
ports also follows the answers of Docker and of the agent, and the cluster's members.
"""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Callable

from host_program import state
from host_program.firewall import facts, members, metadata, nft, plan, port_facts
from host_program.firewall.events import Events, Subscription, replace_address
from host_program.firewall.policy import decide
from host_program.settings import LIBRARY, Host, load_host
from host_program.system import changes, scripts
from host_program.system.files import locked, read_text
from host_program.system.output import say, warn

INTERVAL = 60
# One action causes many notifications, which are handled together.
SETTLE_SECONDS = 0.3
# If another program keeps removing something within so many seconds, the pause grows to MAX_PAUSE.
REPEAT_SECONDS = 10
MAX_PAUSE = 3
# Docker names a random port, and the agent its address, only a while after the start, and the kernel reports neither.
ASK_SECONDS = 15
# The pauses of a host with private ports: while it asks, and while it only follows the members and the agent's starts.
ASK_PAUSE, START_PAUSE = 0.2, 2


def reconcile(host: Host, *, retry_missing: bool = False) -> tuple[plan.Plan, bool]:
    """Give the host the wanted rules; return the plan, and whether it succeeded."""
    with locked(host.path(state.GUARD_LOCK)):
        port_facts.refresh(host)
        changes.execute(metadata.record(host))
        made = plan.make_if_answered(host, retry_missing=retry_missing)
        is_ok = changes.execute(made.changes)
        if is_ok:
            plan.confirm_saved(host)
    return made, is_ok


def watch(host: Host, on_ready: Callable[[], object]) -> None:
    """Run until the package is upgraded: the modules in memory would undo the rules of the new ones."""
    installation = _installation(host)
    subscription = Subscription(with_nftables=host.built_in.guard)
    monitor = Monitor(host)
    on_ready()
    due = time.monotonic() + INTERVAL
    while True:
        events = Events()
        subscription.receive(events, min(due - time.monotonic(), monitor.pause))
        # A flush is undone at once, even while other notifications settle.
        end, is_table_changed = time.monotonic() + SETTLE_SECONDS, False
        while True:
            if events.has_our_table or events.is_incomplete:
                monitor.restore()
                is_table_changed, events.has_our_table, events.is_incomplete = True, False, False
            if time.monotonic() >= end:
                break
            subscription.receive(events, end - time.monotonic())
        if _installation(host) != installation:
            return
        is_due = time.monotonic() >= due
        has_news = monitor.has_new_answers(events) or monitor.has_new_members()
        if has_news or is_due or is_table_changed or monitor.needs_look(events):
            monitor.look()
        if is_due or events.has_deletion:
            monitor.report_address()
        if is_due:
            _remind_resolver(host)
            due = time.monotonic() + INTERVAL
        monitor.back_off()


class Monitor:
    """The host as it was last seen."""

    def __init__(self, host: Host) -> None:
        self.host = host
        self._has_acted = False
        self._last_action = float("-inf")
        self._repeats = 0
        self._agent_start = self._members_due = 0.0
        self._ask_docker_until = self._ask_agent_until = time.monotonic() + ASK_SECONDS
        self.look()
        self.report_address()

    def look(self) -> None:
        """Read the settings, observe the host, and repair what differs."""
        self.host = load_host(self.host.root)
        made, is_ok = reconcile(self.host)
        self.facts, self.policy = made.facts, decide(self.host, made.facts)
        self._has_acted |= bool(made.summary)
        if made.summary and is_ok:
            say(made.summary)
        # Beside the loopback interface, networkd may have put the address on the usual one.
        if not self._has_address() or self.host.built_in.interface == "lo":
            self._heal_link()

    @property
    def pause(self) -> float:
        """How long the watch may sleep."""
        if self.policy.ports == port_facts.PortFacts():
            return INTERVAL
        return ASK_PAUSE if time.monotonic() < max(self._ask_docker_until, self._ask_agent_until) else START_PAUSE

    def has_new_answers(self, events: Events) -> bool:
        """Return whether a random port or the agent's address has changed; ask only after a start or a stop."""
        now = time.monotonic()
        if events.interfaces and self.policy.ports.random:
            self._ask_docker_until = now + ASK_SECONDS
        with contextlib.suppress(OSError):
            if (start := os.path.getctime(self.host.path(state.CONSUL_STARTED))) != self._agent_start:
                self._agent_start, self._ask_agent_until = start, now + ASK_SECONDS
        if self.pause != ASK_PAUSE:
            return False
        return port_facts.ask(self.host, with_agent=now < self._ask_agent_until) != port_facts.last_seen(self.host)

    def has_new_members(self) -> bool:
        """Return whether the members that private ports admit have changed; Consul has no way to wait for that."""
        if self.pause == INTERVAL or time.monotonic() < self._members_due:
            return False
        self._members_due = time.monotonic() + START_PAUSE
        return members.ask(self.host) != members.recorded(self.host)

    def needs_look(self, events: Events) -> bool:
        """Apply the notifications to the known interfaces, and return whether anything of ours may have to change."""
        interfaces, built_in = self.facts.network.interfaces, self.host.built_in
        ours = self._ours()
        bridges = {index for index, each in interfaces.items() if each.kind == "bridge"}
        for index, interface in events.interfaces.items():
            if interface:
                interfaces[index] = interface
            else:
                interfaces.pop(index, None)
        # report_address() causes this one.
        reports = {(index, built_in.address, True) for index in ours if self._has_address()}
        if events.has_default_route or events.addresses - reports or events.route_devices & (bridges - ours):
            return True
        if not events.interfaces:
            return False
        # Docker may name a blocked bridge by now, and a file may name a new one.
        is_new = any(each and each.kind == "bridge" and at not in bridges for at, each in events.interfaces.items())
        if is_new or ours & events.interfaces.keys() or self.policy.bridges.unknown:
            return True
        # To read the kernel's sockets is most of the cost, so it is done only for a container that starts.
        if any(each and each.master and each.leads_away for each in events.interfaces.values()):
            self.facts = self.facts._replace(is_published=facts.is_published(self.host))
        return decide(self.host, self.facts) != self.policy

    def restore(self) -> None:
        """Load the last rules if they are gone, as after `nft flush ruleset`: the network reaches the address."""
        last = state.GUARD_RULES.read(self.host)
        if self.host.built_in.guard and last and not nft.exists("ip") and nft.submit(last).is_ok:
            say(f"guard of {self.host.built_in.address} was restored")
            scripts.ask(self.host, "dnsmasq", "--rules", seconds=30)
            self._has_acted = True

    def report_address(self) -> None:
        """Make the kernel report our address again, upon which dnsmasq lists the addresses of this host.

        If an interface vanishes while it lists them, such as that of a container, it stops there and answers nobody
        until the next report: iface_allowed() in src/network.c of https://thekelleys.org.uk/gitweb/?p=dnsmasq.git
        """
        for index in self._ours() if self._has_address() else ():
            replace_address(index, self.host.built_in.address)

    def back_off(self) -> None:
        """Pause after the fourth repair in a row."""
        if self._has_acted:
            now = time.monotonic()
            self._repeats = self._repeats + 1 if now - self._last_action < REPEAT_SECONDS else 0
            self._has_acted, self._last_action = False, now
            time.sleep(min(max(self._repeats - 3, 0), MAX_PAUSE))

    def _ours(self) -> set[int]:
        return {at for at, each in self.facts.network.interfaces.items() if each.name == self.host.built_in.interface}

    def _has_address(self) -> bool:
        return (self.host.built_in.interface, self.host.built_in.address) in self.facts.network.addresses

    def _heal_link(self) -> None:
        done = scripts.ask(self.host, "link", "heal", seconds=30)
        if not done.is_ok:
            warn(f"link could not be restored: {done.err.strip()}")
        elif done.out:
            say(done.out.strip())
        if done.out or not done.is_ok:
            self._has_acted = True
            # systemd-resolved has forgotten the servers of a deleted link.
            _start_resolver(self.host)


def _installation(host: Host) -> int:
    """Return a number that changes when the package is installed again."""
    return os.stat(host.path(f"{LIBRARY}/defaults.json")).st_ino


def _start_resolver(host: Host) -> None:
    """Start the resolver's unit, whose path unit waits for this file."""
    with contextlib.suppress(OSError), open(host.path(state.DNSMASQ_BLOCKERS), "ab"):
        pass


def _remind_resolver(host: Host) -> None:
    """Start it if the host still uses a blocked dnsmasq: systemd misses a change that comes while the unit runs."""
    if state.DNSMASQ_BLOCKERS.read(host) and " # consul-docker-host\n" in read_text(host.path("/etc/resolv.conf")):
        _start_resolver(host)
