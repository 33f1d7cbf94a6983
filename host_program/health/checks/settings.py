"""Check the item "settings": /etc/default/consul-docker-host and the files that it names."""

from __future__ import annotations

import os
from collections.abc import Iterator

from host_program.consul import secret_files
from host_program.consul.config.effective import KEYS, assignment
from host_program.health import codes, unfit_settings
from host_program.health.facts import Facts
from host_program.health.finding import Finding, broken, needs_root, ok, warn
from host_program.health.probes import unapplied
from host_program.settings import APPLY, FILE, SET, UNSET, WRONG, Host, Problem, protections
from host_program.system.output import shorten

# The generator's drop-in, which has our directories; it has no effect on a drop-in with a later name.
GENERATED = "zz-consul-docker-host.conf"
UNPROTECTED = "Consul keeps its last good protections, and does not start after a reboot"


def find_problems(host: Host, *, is_root: bool) -> dict[Problem, str]:
    """Return each mistake, with the protecting key that Consul lacks because of it, if there is one.

    Only root looks at the secrets that the settings name: other users cannot enter their directories.
    """
    problems = {problem: "" for problem in (*host.problems, secret_files.line_problem(host)) if problem}
    problems.update((problem, key) for key, problem in host.unprotected)
    # A wrong line is a problem already.
    for key in (key for key in host.built_in.secrets if is_root and host.values[key] != WRONG):
        if fault := secret_files.file_fault(host, key):
            problems[host.problem(key, fault)] = key if key in protections.KEYS else ""
        if warning := secret_files.file_warning(host, key):
            problems[host.problem(key, warning)] = ""
    if is_root and (tls := secret_files.tls_problem(host)):
        problems[tls] = tls.key
    return problems


def check(facts: Facts) -> Iterator[Finding]:
    """Check the lines; a wrong one is a warning, unless Consul would lack a protection without it."""
    host = facts.host
    if os.path.exists(host.path(FILE)) and not os.access(host.path(FILE), os.R_OK):
        yield needs_root(f"read {FILE}")
        return
    findings = [warn(each.reason, each.remedy, codes.UNFIT_SETTING) for each in unfit_settings.find(host)]
    problems = find_problems(host, is_root=facts.is_root)
    for problem, key in problems.items():
        text, remedy = shorten(str(problem)), _remedy(facts, problem, key)
        findings.append(broken(f"{text}; {UNPROTECTED}", remedy) if key else warn(text, remedy))
    if not problems:
        findings += _check_effect(facts)
    yield from findings or [ok(f"{FILE} is valid")]


def _check_effect(facts: Facts) -> list[Finding]:
    """Return why valid lines have no effect, or none yet."""
    if finding := _without_effect(facts) or _without_role(facts):
        return [finding]
    if overridden := list(_overridden(facts)):
        return overridden
    keys = unapplied.keys(facts.host)
    return [warn(f"changed, but not applied yet: {' '.join(keys)}", APPLY)] if keys else []


def _remedy(facts: Facts, problem: Problem, intended: str) -> str:
    if problem not in facts.host.problems or problem.place == FILE:
        return f"fix the line or the file, then: {APPLY}"
    if problem.key:
        return f"{SET} {problem.key}=VALUE"
    hint = f" (write it as {intended}=VALUE)" if intended else _hint(facts, problem.reason)
    return f"fix the line{hint}, then: {APPLY}"


def _without_role(facts: Facts) -> Finding | None:
    """Return the finding that a number of servers is set on a host that nothing makes a server, or None."""
    host = facts.host
    if "BOOTSTRAP_EXPECT" not in host.lines or "ROLE" in host.lines or facts.consul.effective.config.get("server"):
        return None
    if not int(host.values["BOOTSTRAP_EXPECT"] or 0):
        return None
    text = f"{host.source('BOOTSTRAP_EXPECT')}: BOOTSTRAP_EXPECT has no effect on a client"
    return warn(text, f"{SET} ROLE=server; or: {UNSET} BOOTSTRAP_EXPECT")


def _hint(facts: Facts, reason: str) -> str:
    """Return the key that was probably meant by one that is not known."""
    name, _, rest = reason.partition('" is not a known key')
    if rest or name == reason:
        return ""
    import difflib  # noqa: PLC0415 - only a mistake needs it

    wanted = name.lstrip('"').upper().replace("-", "_")
    near = difflib.get_close_matches(wanted, facts.host.built_in.keys, n=1)
    return f" (did you mean {near[0]}?)" if near else ""


def _without_effect(facts: Facts) -> Finding | None:
    """Return the finding that Consul does not read what the settings file sets, or None if it does."""
    effective = facts.consul.effective
    command = effective.config.command
    if effective.has_ours or command is None:
        return None
    if command.limit:
        # What has no line has no effect that could be missed.
        lines = [f"{name}=" for name in facts.host.lines if name in KEYS.values()]
        remedy = f"set the same in Consul's own configuration, then: {UNSET} {' '.join(lines).replace('=', '')}"
        reason = f"{command.place} {command.limit}"
        verb = "has" if len(lines) == 1 else "have"
        return warn(f"{' '.join(lines)} {verb} no effect on Consul: {reason}", remedy) if lines else None
    again = f"systemctl daemon-reload && systemctl restart {command.unit}"
    path = command.place.rpartition(":")[0]
    if os.path.dirname(path).endswith(".d") and os.path.basename(path) > GENERATED:
        # This name comes before ours, and after override.conf, which the administrator may have as well.
        again = f"mv {path} {os.path.dirname(path)}/z-{os.path.basename(path)} && {again}"
    return warn(f"has no effect on Consul: the command in {command.place} does not read it", again)


def _overridden(facts: Facts) -> Iterator[Finding]:
    """Yield a finding for each line whose value a flag of Consul's command replaces, because flags come last."""
    host, config = facts.host, facts.consul.effective.config
    command = config.command
    for key, value in config.values.items():
        name = KEYS.get(key, "")
        is_flag = all(source.startswith("-") for source in value.sources)
        if command is None or not is_flag or name not in host.lines or _is_same(host.values[name], value.value):
            continue
        flag = value.source.partition(" ")[0]
        yield warn(
            f"{name}= has no effect on Consul: {assignment(key, value)} overrides it",
            f"remove {flag} from the command in {command.place}, then: systemctl daemon-reload && "
            f"systemctl restart {command.unit}; or: {UNSET} {name}",
        )


def _is_same(text: str, value: object) -> bool:
    """Return whether the value of a line, which may be empty, changes nothing about Consul's."""
    return text in {"", str(value)} or (isinstance(value, bool) and value is (text == "server"))
