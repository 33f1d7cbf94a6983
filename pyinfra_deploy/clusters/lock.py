"""Prevent concurrent deploys to a cluster by a lock in the KV store of each datacenter in the inventory."""

import getpass
import os
import socket
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any

from consul_docker_host.core.errors import BuildError
from pyinfra_deploy.inventory.data import Hosts
from pyinfra_deploy.outcome import DeployStoppedError
from pyinfra_deploy.planning.waves import by_datacenter
from pyinfra_deploy.ssh.advice import as_root_on
from pyinfra_deploy.ssh.session import Tell, first_answer, names_of
from pyinfra_deploy.steps.lock import (
    KEY,
    AcquiredLock,
    Answer,
    ForgottenLock,
    RenewedLock,
    ReturnedLock,
    holder_of,
    holder_text,
    is_dead,
)

# The operator's own token, for agents' tokens that may not write the key; Consul's own programs read the same variable.
TOKEN = "CONSUL_HTTP_TOKEN"  # noqa: S105 - the name of a variable
# In these variables, GitHub, GitLab and Jenkins name the person who has started a pipeline.
PERSONS = ("GITHUB_ACTOR", "GITLAB_USER_LOGIN", "BUILD_USER_ID")


def deployer() -> str:
    """Return who runs this deploy, and on which machine."""
    person = next(filter(None, map(os.environ.get, PERSONS)), "") or getpass.getuser()
    return f"{person}@{socket.gethostname()}"


@dataclass(kw_only=True)
class DeployLock:
    """The locks of this deploy: a session for each datacenter, and the hosts that can be asked about it."""

    hosts: Hosts
    tell: Tell
    say: Callable[[str], None]
    holder: str = ""
    held: dict[str, str] = field(default_factory=dict)

    def question(self, datacenter: str, fact: type[Any], **arguments: str) -> Any:
        """Return the answer of the datacenter's first usable host; None if there is none."""
        token = os.environ.get(TOKEN, "") + "\n"
        return first_answer(by_datacenter(self.hosts)[datacenter], fact, self.tell, stdin=token, **arguments)

    def acquire(self, action: str) -> None:
        """Take the lock of every datacenter; if another deploy holds one, raise BuildError with the holder."""
        now = datetime.now(UTC).strftime("%Y-%m-%d %H:%M UTC")
        who = deployer()
        self.holder = holder_text(who, now, action, os.getpid())
        for datacenter in by_datacenter(self.hosts):
            prefix = f"{datacenter}: " if datacenter else ""
            try:
                answer: Answer | None = self.question(datacenter, AcquiredLock, who=self.holder)
                if answer and answer.state == "taken" and is_dead(answer.text, who):
                    # A deploy that was killed could not return its lock, and its owner comes to repair the fleet.
                    self.question(datacenter, ForgottenLock, value=answer.text)
                    answer = self.question(datacenter, AcquiredLock, who=self.holder)
            except KeyboardInterrupt:
                # The host may have taken the lock, and its answer with the session's ID has not arrived.
                self.question(datacenter, ForgottenLock, value=self.holder)
                raise
            except BuildError as error:
                if action != "remove":
                    raise
                # A removal must also work on hosts whose package is broken.
                answer = Answer(state="refused", text=error.message)
            if answer is None:
                continue  # without a cluster concurrent deploys cannot disturb it
            if answer.state == "held":
                self.held[datacenter] = answer.text
            elif answer.state == "taken":
                raise BuildError(
                    f"{prefix}another deploy is running: {holder_of(answer.text)}",
                    hint=f"wait until it is finished; if it has died, run: {self.unlocking(datacenter)}",
                )
            elif answer.state == "foreign":
                raise BuildError(
                    f"{prefix}the lock {KEY} is held by a program that is not a deploy: {answer.text}",
                    hint="any container may take it, unless ACLs protect the key; find the program, then run: "
                    f"{self.unlocking(datacenter)}",
                )
            else:
                self.say(f"{prefix}running without the lock that prevents concurrent deploys: {answer.text.strip()}")
                self.say(f"  set {TOKEN} in the environment to a token with session:write and key:write for {KEY}")

    def unlocking(self, datacenter: str) -> str:
        """Return the command that removes a datacenter's lock."""
        hosts = by_datacenter(self.hosts)[datacenter]
        name = (*names_of(hosts, "server"), *hosts)[0]
        return f"{as_root_on(name, hosts[name])} consul-docker-host consul kv delete {KEY}"

    def renew(self) -> None:
        """Renew the locks; raise DeployStoppedError if one is lost."""
        for datacenter, session in self.held.items():
            answer = self.question(datacenter, RenewedLock, who=self.holder, session=session)
            if answer is None or answer.state == "refused":
                continue  # it is unknown whether the lock is held, and a fleet is not left half changed for that
            if answer.state != "held":
                holder = holder_of(answer.text) if answer.state == "taken" else answer.text
                raise DeployStoppedError(f"the lock {KEY} was lost to {holder}")
            self.held[datacenter] = answer.text

    def give_back(self) -> None:
        """Release the locks."""
        for datacenter, session in self.held.items():
            if not self.question(datacenter, ReturnedLock, session=session):
                self.say(f"the lock could not be released; run: {self.unlocking(datacenter)}")
        self.held.clear()


@contextmanager
def lock_clusters(hosts: Hosts, asked: str, *, tell: Tell, say: Callable[[str], None]) -> Iterator[DeployLock]:
    """Yield the lock of the hosts' clusters, and release it at the end, also after an interruption.

    A removal ("remove") only checks that no other deploy runs, because it removes the program that renews the lock.
    """
    lock = DeployLock(hosts=hosts, tell=tell, say=say)
    try:
        lock.acquire(asked)
        if asked == "remove":
            lock.give_back()
        yield lock
    finally:
        lock.give_back()
