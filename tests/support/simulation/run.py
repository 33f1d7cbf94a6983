"""One command with the hosts before and after it, which is what the rules judge."""

import re
import shlex
from dataclasses import dataclass

from tests.support.simulation.events import Command, Result
from tests.support.simulation.host import RECORDS, SECRETS, SETTINGS, Host
from tests.support.simulation.world import Moment

INTERRUPTED = 130


@dataclass(frozen=True, kw_only=True)
class Run:
    """A command that was run with --json. ``before`` and ``after`` have its own fleet's hosts in the inventory."""

    command: Command
    result: Result
    before: dict[str, Host]
    after: dict[str, Host]
    moments: list[Moment]
    unlisted: list[Host]  # the members of its cluster that the inventory lacks
    foreign: list[tuple[Host, Host]]  # each host of the other fleet, before and after

    @property
    def chosen(self) -> list[str]:
        """The hosts that --limit does not leave out."""
        return self.command.limit.split(",") if self.command.limit else list(self.before)

    @property
    def answering(self) -> set[str]:
        """The hosts that are up."""
        return {name for name, host in self.before.items() if host.is_up}

    @property
    def messages(self) -> list[str]:
        """The lines that a person sees while it runs."""
        return self.result.report.get("messages", [])

    @property
    def stopped(self) -> str:
        """Why it has ended early."""
        return self.result.report.get("stopped", "") + "\n".join(self.result.report.get("mistakes", ()))

    @property
    def is_refused(self) -> bool:
        """Whether it has stopped by itself before the first wave."""
        has_begun = any(line.startswith("== ") for line in self.messages)
        return self.result.code == 1 and bool(self.stopped) and not has_begun

    @property
    def turns(self) -> list[dict]:
        """What the plan says of each host in each wave."""
        return [turn for wave in self.result.report.get("plan", {}).get("waves", ()) for turn in wave["hosts"]]

    @property
    def refused_risks(self) -> list[dict]:
        """The risks that need --allow."""
        return [each for each in self.result.report.get("plan", {}).get("risks", ()) if each["verdict"] == "refused"]

    @property
    def warnings(self) -> list[str]:
        """All warnings and risks, wherever the report has them."""
        plan = self.result.report.get("plan", {})
        of_hosts = (each for host in self.result.report["hosts"] for each in host.get("warnings", ()))
        texts = [each["text"] for each in (*plan.get("risks", ()), *plan.get("warnings", ()), *of_hosts)]
        return texts + [line for line in (*self.messages, *self.result.stderr.splitlines()) if "warning:" in line]

    @property
    def target(self) -> str:
        """The version that a rollback has announced."""
        found = re.search(r"rollback: to \S+ (\d+\.\d+\.\d+)", "\n".join(self.messages))
        return found[1] if found else ""

    @property
    def installed_on(self) -> list[str]:
        """The hosts that have got another version."""
        return [name for name, host in self.after.items() if host.version != self.before[name].version]

    def does(self, action: str) -> bool:
        """Return whether it is this action, and neither dry nor refused."""
        return self.command.action == action and not self.command.dry and not self.is_refused

    def allowed(self, *codes: str) -> set[str]:
        """Return the names of which --allow accepts all risks, or one with these codes."""
        values = (each.partition(":") for each in self.command.allow)
        return {name for name, _, code in values if not code or code in codes}

    def changes(self, *, with_records: bool = False) -> set[tuple[str, str]]:
        """Return each host with what has changed there: "package", "consul", an application or a path."""
        found = {(host, name) for each in self.moments for host, names in each.disturbed.items() for name in names}
        paths = (SETTINGS, SECRETS, RECORDS) if with_records else (SETTINGS, SECRETS)
        for name, host in self.after.items():
            differing = host.files.items() ^ self.before[name].files.items()
            found |= {(name, path) for path, _ in differing if path.startswith(paths)}
        return found | {(name, "package") for name in self.installed_on}

    def advice(self) -> list[tuple[str, Command]]:
        """Return each command that the last lines offer, after the words that say what it does."""
        offers = re.findall(r"([^\n]*?),? run: cdh (deploy[^;\n]*)", self.result.stderr)
        return [(promise, _parsed(line)) for promise, line in offers]


def _parsed(line: str) -> Command:
    task, *words = shlex.split(line)
    options = list(zip(words[::2], words[1::2], strict=True))
    return Command(
        action=task.removeprefix("deploy."),
        allow=tuple(value for flag, value in options if flag == "--allow"),
        **{flag.removeprefix("--"): value for flag, value in options if flag not in {"--allow", "--inventory"}},
    )
