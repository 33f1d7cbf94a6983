"""Put together what a host has told of its secrets, and what the local files have for it. No host is asked here."""

import secrets
from collections.abc import Collection, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from consul_docker_host.settings.secret_owners import ENV_FILE
from pyinfra_deploy.facts import Stored
from pyinfra_deploy.inventory.data import APPLICATION_SECRETS, SECRET_FILES, secret_text
from pyinfra_deploy.operations import digest_of
from pyinfra_deploy.planning.hosts import Observed
from pyinfra_deploy.planning.secret_values import VARIABLES, Secrets, is_file
from pyinfra_deploy.record.past_secrets import Past, Value, past_in
from pyinfra_deploy.remote.check_report import (
    FINE,
    application_states,
    outdated_applications,
)


def found_secrets(data: Mapping[str, Any], stored: Stored, check: Mapping[str, Any] | None) -> dict[str, Secrets]:
    """Return the secrets of each application that has or had any on the host."""
    healthy = {name for name, state in application_states(check).items() if state in FINE}
    serving = healthy.difference(outdated_applications(check))
    found = {}
    for application, answer in sorted(stored.past.items()):
        sources = _sources(data, application)
        held = (
            Value(name=name, digest=digest, time=max(time, 0))
            for name, (digest, time) in answer["held"].items()
            if name in sources or not is_file(name)
        )
        found[application] = Secrets(
            stored=past_in(answer["text"], answer["salt"]),
            held=tuple(held),
            is_serving=application in serving,
            sources=sources,
        )
    return found


def changed_secrets(stored: Stored, application: str, wanted: Mapping[str, str]) -> list[str]:
    """Return the variables in which an application's secrets on the host differ from these values."""
    answer = stored.past.get(application, {"salt": "", "held": {}})
    held = {name: digest for name, (digest, _) in answer["held"].items() if not is_file(name)}
    past = Past(salt=answer["salt"])
    own = {name: past.salted(digest_of(text)) for name, text in wanted.items()}
    return sorted(name for name in {*held, *own} if held.get(name) != own.get(name))


def _sources(data: Mapping[str, Any], application: str) -> dict[str, str]:
    """Return the local files that may have an application's secrets; a host outside of --limit was not validated."""
    variables = data[APPLICATION_SECRETS] if isinstance(data[APPLICATION_SECRETS], Mapping) else {}
    files = data[SECRET_FILES] if isinstance(data[SECRET_FILES], Mapping) else {}
    sources = {path: str(source) for path, source in files.items()}
    if source := sources.pop(ENV_FILE.format(application), None) or variables.get(application):
        sources[VARIABLES] = str(source)
    return sources


def with_wanted(
    found: Observed, data: Mapping[str, Any], variables: Mapping[str, Mapping[str, str]], differing: Collection[str]
) -> dict[str, Secrets]:
    """Return a host's secrets with the local values; ``differing`` has the paths that the deploy writes."""
    result = dict(found.secret_values)
    for application in sorted({*variables, *(found.applications or found.started or ())}):
        sources = _sources(data, application)
        own = result.get(application) or Secrets(stored=Past(salt=secrets.token_hex(16)), sources=sources)
        texts = {name: secret_text(Path(source)) for name, source in sources.items() if is_file(name)}
        texts.update(variables.get(application, {}))
        wanted = {name: digest_of(text) for name, text in texts.items()}
        held = {each.name: each.digest for each in own.held}
        other = (name for name, digest in wanted.items() if held.get(name) != own.stored.salted(digest))
        changed = tuple(name for name in other if name in differing or not is_file(name))
        result[application] = replace(own, wanted=wanted, changed=changed)
    return result
