"""A step of a deploy compares a host's state with the inventory, and returns the Change that it needs, or None.

The plan prints that value and the deploy runs it, so a second run finds no change. A step is planned again right before
it runs, because the steps before it have changed the host.
"""

import hashlib
from collections.abc import Callable, Generator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from pyinfra.api.command import PyinfraCommand, StringCommand
from pyinfra.api.operation import OperationMeta, operation
from pyinfra.context import host

from pyinfra_deploy.facts import forget_state
from pyinfra_deploy.inventory.current import host_data, use_data
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.remote import script

INSTALL_SECONDS = 900
# So long may a host pull images, create containers, and wait for jobs and dependencies, in addition to cdh_patience.
PULL_SECONDS = 900
_DIFFERENCES = "consul_docker_host_differences"
# The lines of a plan by their subject. No line may contain a secret.
type Differences = Mapping[str, Sequence[str]]


@dataclass(frozen=True, slots=True)
class Change:
    """The commands that change a host, and the differences from the inventory that they remove."""

    commands: Sequence[PyinfraCommand] = field(repr=False)
    differences: Differences = field(default_factory=dict)


def add_step[**P](name: str, plan: Callable[P, Change | None], *args: P.args, **kwargs: P.kwargs) -> OperationMeta:
    """Add a step to those of the current host."""
    return _perform(plan=partial(plan, *args, **kwargs), data=host_data(), name=name)


@operation()
def _perform(plan: Callable[[], Change | None], data: Mapping[str, Any]) -> Generator[PyinfraCommand]:
    # A user's deploy file may call a deploy several times, with different arguments.
    if data is not host_data():
        use_data(data)
    change = plan()
    if change is None:
        host.noop("the host is as the inventory describes it")
        return
    differences_of_host().update(change.differences)
    if host.state.is_executing:
        forget_state()
    yield from change.commands


def differences_of_host() -> dict[str, Sequence[str]]:
    """Return how the current host differs from the inventory, as far as its steps have been planned."""
    differences: dict[str, Sequence[str]] = host.connector_data.setdefault(_DIFFERENCES, {})
    return differences


def host_changed() -> bool:
    """Return whether an earlier operation of this run has changed the host."""
    ops = host.state.ops[host].values()
    return any(op.operation_meta.is_complete() and op.operation_meta.did_change() for op in ops)


def digest_of(text: str) -> str:
    """Return the SHA-256 of a text."""
    return hashlib.sha256(text.encode(errors="surrogateescape")).hexdigest()


def run_script(name: str, *arguments: str, **options: Any) -> StringCommand:
    """Return the command that runs one of our scripts with these arguments."""
    return StringCommand(script.command(name, *arguments), **options)


def writing(path: str, text: str, *, mode: str, owner: str) -> StringCommand:
    """Return the command that replaces the file's content."""
    return run_script("write.sh", path, mode, owner, digest_of(text), _stdin=text)


def scope_options() -> list[str]:
    """Return the option by which install.sh and apply.sh update nothing but applications, if the plan allows that."""
    return ["--only-applications"] if instructions_in(host.data.dict()).only_applications else []
