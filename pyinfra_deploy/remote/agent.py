"""Send requests to the Consul agent of the current host; host_program/cli/deploy.py answers them."""

import json
from typing import Annotated, Any, Self

from pydantic import BaseModel, BeforeValidator, ValidationError
from pyinfra.api.command import StringCommand

from pyinfra_deploy.remote import script
from pyinfra_deploy.remote.questions import ask_script


class UnusableHostError(Exception):
    """The package is on the host but cannot be used there; the text is the reason that the host printed."""


class Reply(BaseModel, frozen=True):
    """A state with its text, or a value. All are empty on a host without the package, an agent or a cluster."""

    state: str = ""
    text: Annotated[str, BeforeValidator(script.one_line)] = ""
    value: Any = None

    def require_usable(self) -> Self:
        """Raise UnusableHostError if the host could not ask, because silence would look like a missing cluster."""
        if self.state == "unusable":
            raise UnusableHostError(self.text)
        return self


def request(action: str, *arguments: str, token: str = "", key: str = "") -> Reply:
    """Return the reply to one action; ``token`` is the operator's, and ``key`` a gossip key or a join token."""
    return _send([{"action": action, "arguments": arguments, "token": token, "key": key}])[0]


def requesting(action: str) -> StringCommand:
    """Return the command of a step that sends one action, whatever the reply is."""
    return StringCommand(
        script.command("agent.sh", script.text_of("agent.py")), _stdin=json.dumps([{"action": action}])
    )


def read_api(*paths: str) -> list[Any]:
    """Return the answers of Consul's API with the host's own rights; None for a path that gives none."""
    replies = _send([{"action": "api", "arguments": [path]} for path in paths]) if paths else []
    return [each.require_usable().value for each in replies]


def _send(requests: list[dict[str, Any]]) -> list[Reply]:
    lines = ask_script("agent.sh", script.text_of("agent.py"), stdin=json.dumps(requests))
    replies = replies_in("\n".join(lines))
    # A host without the package, or without Python, has one reply for all requests.
    return replies if len(replies) == len(requests) else replies[:1] * len(requests)


def replies_in(output: str) -> list[Reply]:
    """Return the replies that agent.sh has printed, and at least one."""
    try:
        return [Reply.model_validate(each) for each in json.loads(output.rpartition("\n")[2] or "[{}]")]
    except ValidationError, ValueError, TypeError:
        return [Reply(state="unusable", text=output)]
