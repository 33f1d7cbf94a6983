"""Return why a check in Consul fails, in the words of Consul or of Docker, and without secrets."""

from __future__ import annotations

import re

from host_program.applications import project, selection, variables
from host_program.consul.api import Answer
from host_program.consul.config import redact
from host_program.containers.registrar.catalogue import OUTPUTS
from host_program.containers.registrar.contract import CONTAINER
from host_program.settings import Host
from host_program.system import docker
from host_program.system.output import shorten

# The login and the query of a URL.
PRIVATE_PARTS = re.compile(r'(?<=://)[^/\s]*(?=@)|(?<=\?)[^\s"]*=[^\s":]*')
HIDDEN = "(hidden)"
# A shorter value would hide ordinary words.
SHORTEST_SECRET = 4
SECONDS = 4.0


def explain(host: Host, check: Answer, service: Answer | None) -> str:
    """Return the reason. That of a HEALTHCHECK is asked of Docker, because the registrar keeps it from the cluster."""
    container = _inspect(service.text("Meta", CONTAINER) if service else "")
    output = check.text("Output")
    if output in OUTPUTS.values() and (status := container.text("State", "Health", "Status")):
        log = container.pick("State", "Health", "Log") or [{}]
        last = Answer(0, log[-1]).text("Output").strip()
        return f"Docker reports it as {status}" + (f": {_hide(host, container, last)}" if last else "")
    name = shorten(check.text("CheckID"))
    return f"the check {name} fails: {_hide(host, container, output)}" if output else f"the check {name} has not passed"


def _inspect(ident: str) -> Answer:
    may_ask = re.fullmatch("[0-9a-f]+", ident) and docker.may_ask()
    found = docker.inspect([ident], seconds=SECONDS) if may_ask else None
    return Answer(0, found[0] if found else None)


def _hide(host: Host, container: Answer, text: str) -> str:
    """Hide the secrets first, because a part of one would not be found in the shortened text."""
    for name in selection.selected(host):
        text = variables.without_values(project.Application(host, name), text, only_secrets=True)
    for variable in container.pick("Config", "Env") or ():
        name, _, value = str(variable).partition("=")
        if len(value) >= SHORTEST_SECRET and (redact.CREDENTIAL.search(name) or "PASS" in name.upper()):
            text = text.replace(value, HIDDEN)
    return shorten(redact.without_secrets("", PRIVATE_PARTS.sub(HIDDEN, text)))
