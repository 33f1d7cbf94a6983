"""Prevent concurrent deploys to a cluster by a lock: a key in the KV store of each datacenter in the inventory.

The host's program takes it (host_program/consul/lock.py), with a session that a restart of an agent rarely ends.
That session ends when the lock is released, or by its TTL if the deploy's machine has crashed.
"""

import getpass
import json
import os
import re
import socket
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from http import HTTPStatus

from consul_docker_host.core.errors import BuildError
from pyinfra_deploy.inventory.data import Hosts
from pyinfra_deploy.outcome import DeployStoppedError
from pyinfra_deploy.planning.waves import by_datacenter
from pyinfra_deploy.remote.agent import Reply, request
from pyinfra_deploy.remote.repository import NAME
from pyinfra_deploy.remote.script import one_line
from pyinfra_deploy.ssh.advice import as_root_on
from pyinfra_deploy.ssh.session import (
    Tell,
    first_answer,
    names_of,
)

KEY = f"{NAME}/deploy"
_NAME = f"{NAME} deploy"
# The TTL is the limit for one host, because the lock is renewed between waves.
SECONDS = 1800
SESSION = re.compile("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
# The operator's own token, for agents' tokens that may not write the key; Consul's own programs read the same variable.
TOKEN = "CONSUL_HTTP_TOKEN"  # noqa: S105 - the name of a variable
# In these variables, GitHub, GitLab and Jenkins name the person who has started a pipeline.
PERSONS = ("GITHUB_ACTOR", "GITLAB_USER_LOGIN", "BUILD_USER_ID")


def deployer() -> str:
    """Return who runs this deploy, and on which machine."""
    person = next(filter(None, map(os.environ.get, PERSONS)), "") or getpass.getuser()
    return f"{person}@{socket.gethostname()}"


def holder_text(who: str, since: str, action: str, process: int = 0) -> str:
    """Return the value of the key, which describes the holder to a second deploy; ``process`` is its ID there."""
    return json.dumps({"who": who, "since": since, "action": action, "process": process})


def is_dead(text: str, who: str) -> bool:
    """Return whether a holder is a deploy of the same user on this machine that runs no more."""
    try:
        holder = json.loads(text)
        if holder["who"] != who or not int(holder["process"]):
            return False
        os.kill(int(holder["process"]), 0)
    except ProcessLookupError:
        return True
    except OSError, ValueError, KeyError, TypeError, OverflowError:
        return False
    return False


def holder_of(text: str) -> str:
    """Return a holder for people, also one that another program wrote."""
    try:
        holder = json.loads(text)
        # Any container in the cluster may write this key, and JSON can hide control characters.
        return one_line(f"{holder['who']} since {holder['since']} ({holder['action']})")
    except ValueError, KeyError, TypeError:
        return text or "somebody"


def request_as_operator(action: str, *arguments: str, key: str = "") -> Reply:
    """Send an action to the current host's agent, with the operator's token if there is one."""
    return request(action, *arguments, token=os.environ.get(TOKEN, "").strip(), key=key)


def _acquire(holder: str) -> Reply | None:
    """Return ``held`` with the session's ID, ``taken`` with its holder, or ``refused``; None without a cluster.

    The state is ``foreign`` if a program that is not a deploy holds the key.
    """
    return _verify_session(request_as_operator("lock", KEY, _NAME, str(SECONDS), holder).require_usable())


def _renew(holder: str, session: str) -> Reply | None:
    """Renew the session, or acquire the lock with a new one. After an unusable host, the next one may answer."""
    reply = request_as_operator("renew", KEY, _NAME, str(SECONDS), holder, session)
    return None if reply.state == "unusable" else _verify_session(reply)


def _verify_session(reply: Reply) -> Reply | None:
    """Return a reply that has a state; its session must be a UUID, because it is passed on to other hosts."""
    if reply.state == "held" and not SESSION.fullmatch(reply.text):
        return Reply(state="refused", text="the ID of the session is not a UUID")
    return reply if reply.state else None


def _forget(holder: str) -> Reply:
    """End the lock that has this value."""
    return request_as_operator("forget", KEY, _NAME, holder)


def _release(session: str) -> bool | None:
    """Destroy the session, which deletes the key; return None if the host's agent could not."""
    return request_as_operator("destroy", session).value == HTTPStatus.OK or None


@dataclass(kw_only=True)
class DeployLock:
    """The locks of this deploy: a session for each datacenter, and the hosts that can be asked about it."""

    hosts: Hosts
    tell: Tell
    say: Callable[[str], None]
    holder: str = ""
    held: dict[str, str] = field(default_factory=dict)

    def _ask[T](self, datacenter: str, question: Callable[..., T | None], *arguments: str) -> T | None:
        """Return the answer of the datacenter's first usable host; None if there is none."""
        return first_answer(by_datacenter(self.hosts)[datacenter], lambda: question(*arguments), self.tell)

    def acquire(self, action: str) -> None:
        """Take the lock of every datacenter; if another deploy holds one, raise BuildError with the holder."""
        now = datetime.now(UTC).strftime("%Y-%m-%d %H:%M UTC")
        who = deployer()
        self.holder = holder_text(who, now, action, os.getpid())
        for datacenter in by_datacenter(self.hosts):
            prefix = f"{datacenter}: " if datacenter else ""
            try:
                answer = self._ask(datacenter, _acquire, self.holder)
                if answer and answer.state == "taken" and is_dead(answer.text, who):
                    # A deploy that was killed could not return its lock, and its owner comes to repair the fleet.
                    self._ask(datacenter, _forget, answer.text)
                    answer = self._ask(datacenter, _acquire, self.holder)
            except KeyboardInterrupt:
                # The host may have taken the lock, and its answer with the session's ID has not arrived.
                self._ask(datacenter, _forget, self.holder)
                raise
            except BuildError as error:
                if action != "remove":
                    raise
                # A removal must also work on hosts whose package is broken.
                answer = Reply(state="refused", text=error.message)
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
            answer = self._ask(datacenter, _renew, self.holder, session)
            if answer is None or answer.state == "refused":
                continue  # it is unknown whether the lock is held, and a fleet is not left half changed for that
            if answer.state != "held":
                holder = holder_of(answer.text) if answer.state == "taken" else answer.text
                raise DeployStoppedError(f"the lock {KEY} was lost to {holder}")
            self.held[datacenter] = answer.text

    def give_back(self) -> None:
        """Release the locks."""
        for datacenter, session in self.held.items():
            if not self._ask(datacenter, _release, session):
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
