"""The internal commands behind the scripts "guard" and "watch"."""

from __future__ import annotations

import os
import signal

from host_program.firewall import facts, monitor, nft, plan, policy, rules
from host_program.settings import Host
from host_program.system import systemd
from host_program.system.changes import REPORTED
from host_program.system.output import Failure, say

# The process ID of the script "watch", which waits for SIGUSR1.
SUPERVISOR = "CONSUL_DOCKER_HOST_SUPERVISOR"


def guard(host: Host, arguments: list[str]) -> int:
    """Run a verb of the script "guard", which describes them."""
    verb = " ".join(arguments)
    if verb in {"up", "heal"}:
        made, is_ok = monitor.reconcile(host, retry_missing=verb == "up")
        if verb == "heal" and is_ok and made.summary:
            say(made.summary)
        return 0 if is_ok else REPORTED
    if verb == "rules":
        tables = rules.render(policy.decide(host, facts.observe(host)))
        say(*nft.script({family: tables[family] for family in ("ip", "ip6")}).splitlines())
        return 0
    if verb not in {"check", "blocked", "look"}:
        raise Failure("guard rules|up|heal|down|check|blocked|look")
    made = plan.make(host)
    lists = {"missing": made.missing, "refused": made.refused, "unknown": made.unknown} if verb != "check" else {}
    if verb == "look":
        lists.update(open=made.open, stopped=made.comparison.stopped)
    say(*(f"{word} {name}" for word, names in lists.items() for name in names))
    return 0 if verb == "blocked" or made.comparison.is_current else 1


def watch(host: Host, arguments: list[str]) -> int:
    """Run the watch until the package is upgraded."""
    del arguments
    import threading  # noqa: PLC0415 - a boot waits for the guard

    from host_program.consul.outage.lookout import Lookout  # noqa: PLC0415

    def report_ready() -> None:
        if os.environ.get(SUPERVISOR) == str(os.getppid()):
            os.kill(os.getppid(), signal.SIGUSR1)
        # An agent that hangs must not delay the repair of the rules.
        if systemd.is_booted(host):
            threading.Thread(target=Lookout(host).run, daemon=True).start()

    monitor.watch(host, report_ready)
    return 0
