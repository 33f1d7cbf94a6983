"""The result of each host, as a table for people and as JSON for programs."""

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from enum import StrEnum
from typing import Any

from consul_docker_host.core.report import table
from pyinfra_deploy.remote import check_report
from pyinfra_deploy.remote.script import printable
lazy from host_program.health import codes as host_codes


class DeployStoppedError(Exception):
    """Stops a deploy or a rotation before its next change; the text is the reason."""


class State(StrEnum):
    """The final state of a host."""

    OK = "ok"
    PLANNED = "planned"  # with --dry
    UNREACHABLE = "unreachable"
    FAILED = "failed"
    UNHEALTHY = "unhealthy"
    WAITING = "not tried"
    INTERRUPTED = "interrupted"


KEY_REMEDY = "set cdh_repository_key to the key of the archive at cdh_repository_url"
SUDO = 'set ssh_user = "root", or _sudo = True with a sudo that asks for no password'
UNKNOWN_KEY = (
    "compare it with ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub on the host, then log in once with ssh; "
    "if the project has its own known_hosts, also run ssh-keygen -F HOST >>known_hosts; "
    'or set ssh_strict_host_key_checking = "accept-new"'
)
_UNKNOWN_JUMP_KEY = (
    "compare it with ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub on the jump host, then log in there once with "
    "ssh; for a pipeline, also run ssh-keygen -F JUMP_HOST >>known_hosts, and begin the file of ssh_config_file with "
    '"UserKnownHostsFile known_hosts", because ssh_known_hosts_file does not apply to a jump host'
)
CREDENTIALS = (
    "set ssh_user, and ssh_key or ssh_password, to values that the host accepts; "
    "a jump host gets its user and key only from ssh_config and ssh-agent"
)
NO_ANSWER = "check that the host is up and that its ssh answers"
LOST = "the connection was lost: rerun the deploy when the host is back"
# A text in the reason -> the remedy; the first match counts. These are for a connection that could not be made.
CONNECTING = (
    ("connection lost", LOST),
    ("unknown host key of the jump host", _UNKNOWN_JUMP_KEY),
    ("unknown host key", UNKNOWN_KEY),
    # Only the ssh of a jump host refuses a key without a prompt: see openssh.settings_for.
    ("host key is known for", _UNKNOWN_JUMP_KEY),
    ("sudo asks for a password", "run the deploy on a terminal, which asks once; or set _sudo_password, from a vault"),
    ("must have a tty", "add Defaults:USER !requiretty to the host's sudoers, with the user who logs in"),
    ("no root access", SUDO),
    ("ssh asks", "run the deploy on a terminal; or use a key in ssh-agent, or set ssh_password or ssh_key_password"),
    ("host key for", "the host key has changed: find out why, then update known_hosts"),
    ("permission denied (", CREDENTIALS),
    ("authentication", CREDENTIALS),
    ("could not resolve", "fix the name in the inventory, or set ssh_hostname"),
    *((sign, NO_ANSWER) for sign in ("could not connect", "connect to host", "connect failed", "timed out")),
    ("", "make ssh work for this host, with the inventory's ssh_* keys, then rerun the deploy"),
)
_NO_SPACE = "free some space on the host (consul-docker-host check names a large log), then rerun the deploy"
# And these for a step that failed.
REMEDIES = (
    (" build makes ", "build the package, then rerun the deploy"),
    ("would remove the container engine", "rerun the deploy with --dry, whose plan names the packages and the remedy"),
    (
        "cannot verify consul's repository",
        "follow the last line, as root on the host if it is a command; then deploy again",
    ),
    ("download.docker.com", "let the host reach that site, or install Docker and Compose 2 there yourself"),
    ("cannot download", "let the host reach that site, or set cloud_init.consul_mirror in cdh.toml"),
    ("is not the key", "compare the key with its owner's, then set cloud_init.consul_key_fingerprint in cdh.toml"),
    ("consul.version that it has", "set consul.version in cdh.toml, or cdh_consul, to one of these versions"),
    ("remove is disabled", "the deploy removes no package for a program: remove it yourself, or install the program"),
    ("has the extra package", "correct cdh_extra_packages, or add a repository with that package to the host"),
    (
        "could not resolve",
        "the host cannot resolve that name: fix its DNS or its package sources, then rerun the deploy",
    ),
    (
        "could not connect",
        "the host cannot reach that address: fix its network or package sources, then rerun the deploy",
    ),
    ("no space left", _NO_SPACE),
    ("enough free space", _NO_SPACE),
    ("could not get lock", "another package manager is running: wait for it, then rerun the deploy"),
    ("not signed", KEY_REMEDY),
    ("signature verification failed", KEY_REMEDY),
    ("openpgp", KEY_REMEDY),
    ("gpg", KEY_REMEDY),
    ("was not found", "set cdh_version to a version that the repository contains"),
    ("unable to find a match", "set cdh_version to a version that the repository contains"),
    ("no provider of", "set cdh_version to a version that the repository contains"),
    ("' not found.", "set cdh_version to a version that the repository contains"),
    ("connection lost", LOST),
    ("no answer within", LOST),
)
NOT_KEPT = "there is no kept package of"
OTHERWISE = "fix it on the host and rerun the deploy; it resumes where it stopped"
# The items of a host's check whose warnings say that an update has left something as it was, or may soon fail.
WARNING_ITEMS = ("application", "data", "disk", "services")


@dataclass(frozen=True, slots=True, kw_only=True)
class HostWarning:
    """A warning of a host's check; ``name`` is that of its item."""

    name: str
    text: str
    remedy: str

    def lines(self, host: str) -> tuple[str, ...]:
        """Return its lines in a report."""
        return f"{host}: warning: {self.name}: {self.text}", *([f"  {self.remedy}"] if self.remedy else [])


def warnings_of(check: Mapping[str, Any] | None) -> tuple[HostWarning, ...]:
    """Return the warnings of a host's check about applications, data, services, disks, settings and postponed steps."""
    codes = (host_codes.POSTPONED, host_codes.POSTPONED_DUE, host_codes.UNFIT_SETTING)
    return tuple(
        HostWarning(name=item["name"], text=printable(str(item["text"])), remedy=printable(str(item["remedy"])))
        for item in (check or {}).get("links", ())
        if ((item["name"] in WARNING_ITEMS or item.get("code") in codes) and item["state"] == "warn")
        or item.get("code") in check_report.stopped_codes()
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class Outcome:
    """The result of one host; ``changed`` are the names of the steps that changed it (or would, with --dry).

    ``differences`` are how it differed from the inventory; ``node`` is its agent in the cluster as NODE@ADDRESS.
    ``kept`` are the overlay's files that it has not taken. ``applications_before`` has the state of each application
    that it ran before the steps, and ``warnings`` are those of its check after them. ``applications`` are those
    that it is to run.
    """

    host: str
    state: State
    before: str = ""
    after: str = ""
    changed: tuple[str, ...] = ()
    differences: tuple[str, ...] = ()
    kept: tuple[str, ...] = ()
    node: str = ""
    seconds: float = 0.0
    step: str = ""
    reason: str = ""
    applications_before: dict[str, str] = field(default_factory=dict, hash=False)
    warnings: tuple[HostWarning, ...] = ()
    applications: tuple[str, ...] = ()
    has_same_agent: bool = False  # Consul has kept running during the steps
    login: str = field(default="", compare=False)  # what precedes a command that is to run as root there
    advice: str = ""  # the remedy, if the reason does not tell it

    def following(self, first: Outcome) -> Outcome:
        """Return the result of a host that was in two waves."""
        return replace(
            self,
            before=first.before,
            after=self.after or first.after,
            changed=tuple(dict.fromkeys((*first.changed, *self.changed))),
            differences=(*first.differences, *self.differences),
            seconds=first.seconds + self.seconds,
            applications_before=first.applications_before,
        )

    @property
    def is_good(self) -> bool:
        """Whether the host is as the inventory describes it."""
        return self.state in {State.OK, State.PLANNED}

    @property
    def remedy(self) -> str:
        """The remedy, empty if none is needed."""
        if self.is_good or self.state in {State.WAITING, State.INTERRUPTED}:
            return ""
        if self.advice:
            return self.advice
        if self.state is State.UNHEALTHY:
            return f"{self.login or f'ssh {self.host}'} consul-docker-host check"
        text = self.reason.lower()
        remedies = CONNECTING if self.step == "connect" or self.state is State.UNREACHABLE else REMEDIES
        return next((remedy for sign, remedy in remedies if sign in text), OTHERWISE)

    def row(self) -> tuple[str, ...]:
        """Return the cells of the host's line."""
        version = self.after if self.before == self.after else f"{self.before or '-'} -> {self.after or '-'}"
        healthy = {State.OK: "yes" if self.after else "-", State.UNHEALTHY: "no", State.PLANNED: ""}.get(
            self.state, "?"
        )
        changed = str(len(self.changed)) if self.changed else "-"
        state = "unchanged" if self.state is State.PLANNED and not self.changed else self.state.value
        return self.host, version or "-", changed, healthy, f"{self.seconds:.1f}", state


def bad_names(outcomes: Sequence[Outcome]) -> str:
    """Return the hosts that failed, with their states."""
    return ", ".join(f"{outcome.host} is {outcome.state.value}" for outcome in outcomes if not outcome.is_good)


def summary(outcomes: Sequence[Outcome], *, with_steps: bool = True) -> tuple[str, ...]:
    """Return the table of all hosts, and below it the warnings, the planned steps, and the faults with remedies."""
    headers = ("host", "version", "changed", "healthy", "seconds", "state")
    if any(outcome.applications for outcome in outcomes):
        lines = table(
            (*headers, "applications"), [(*each.row(), ", ".join(each.applications) or "-") for each in outcomes]
        )
    else:
        lines = table(headers, [outcome.row() for outcome in outcomes])
    warnings = (line for outcome in outcomes for each in outcome.warnings for line in each.lines(outcome.host))
    return (
        *lines,
        *kept_files(outcomes),
        *warnings,
        *(planned_steps(outcomes) if with_steps else ()),
        *faults(outcomes),
        *root_shell_lines([each.login for each in outcomes if each.warnings or each.state is State.UNHEALTHY]),
    )


def root_shell_lines(logins: list[str]) -> list[str]:
    """Return how to run the remedies that hosts have printed, unless the inventory's user is root there."""
    login = next((each for each in logins if each.endswith((" sudo", " doas"))), "")
    return [f"the hosts' own advice is for root; to get a shell as root, run: {login} -s"] if login else []


def planned_steps(outcomes: Sequence[Outcome]) -> Iterator[str]:
    """Yield the steps that would change each host, and how it differs."""
    for outcome in outcomes:
        if outcome.state is State.PLANNED and outcome.changed:
            yield f"{outcome.host}: {', '.join(outcome.changed)}"
            yield from (f"  {line}" for line in outcome.differences)


def faults(outcomes: Sequence[Outcome]) -> Iterator[str]:
    """Yield each fault once, with the hosts that have it, and the remedy for the first of them."""
    groups: dict[str, list[Outcome]] = {}
    for outcome in (each for each in outcomes if each.remedy):
        step = f' at "{outcome.step}"' if outcome.step else ""
        # Without the mark, a host could print lines that look like the deploy's own.
        reason = outcome.reason.replace("\n", "\n  | ")
        groups.setdefault(f"{outcome.state.value}{step}: {reason}", []).append(outcome)
    for text, group in groups.items():
        yield f"{', '.join(outcome.host for outcome in group)}: {text}"
        yield f"  {group[0].remedy}"


def kept_files(outcomes: Sequence[Outcome]) -> list[str]:
    """Return a line for each host that has not taken files of the overlay, and the remedy."""
    lines = [f"{each.host}: has not taken the package's {', '.join(each.kept)}" for each in outcomes if each.kept]
    return [*lines, "  a host keeps its own version of a file, unless overlay.replace names it"] if lines else []


def as_json(
    outcomes: Sequence[Outcome],
    stopped: str,
    messages: Sequence[str] = (),
    mistakes: Sequence[str] = (),
    plan: Mapping[str, Any] | None = None,
) -> str:
    """Return the report for programs, version 1; ``messages`` are the lines that a person sees during the deploy.

    ``mistakes`` are the reasons why no deploy has begun.
    """
    hosts = [{**asdict(outcome), "remedy": outcome.remedy} for outcome in outcomes]
    for each in hosts:
        for key in ("has_same_agent", "login", "advice"):
            del each[key]
    is_ok = not stopped and not mistakes and all(outcome.is_good for outcome in outcomes)
    report = {"version": 1, "ok": is_ok, "stopped": stopped, "messages": list(messages), "hosts": hosts}
    report |= {"mistakes": list(mistakes)} if mistakes else {}
    report |= {"plan": plan} if plan else {}
    return json.dumps(report, indent=2)
