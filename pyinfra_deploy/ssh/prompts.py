"""Answer the prompts of ssh: refuse an unknown host key, and get each password or passphrase once for all hosts."""

import getpass
import os
import re
import sys
import warnings
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

import gevent
from gevent.lock import BoundedSemaphore
from gevent.os import nb_read

from consul_docker_host.core.run import find_program, has_terminal, run
from consul_docker_host.core.workspace import ROOT
from pyinfra_deploy.interruption import question
from pyinfra_deploy.remote.script import one_line
from pyinfra_deploy.ssh.shell import Stream
from pyinfra_deploy.ssh.ssh_config import Options, is_proxied, value_of

ASKPASS = ROOT / "packaging" / "ssh" / "askpass.sh"
NEW_KEY = re.compile(r"authenticity of host '(.*?)'.*?(\S+) key fingerprint is:? ([\w:+/]+)", re.DOTALL)
PASSPHRASE = re.compile(r"Enter passphrase for key ")
PASSWORD = re.compile(r"(?!.*one.time).*password( for \S+)?:\s*$", re.IGNORECASE | re.DOTALL)
# What the operator has answered, by what it unlocks; None if there was no answer.
_answers: dict[str, str | None] = {}
_one_question = BoundedSemaphore()


@dataclass(kw_only=True)
class Prompts:
    """The prompts of one login; ``refusals`` says which of them got no answer, for the message if it fails."""

    data: Mapping[str, Any]
    options: Options
    refusals: list[str] = field(default_factory=list)
    has_waited: bool = False  # for the operator

    @contextmanager
    def answered(self, directory: Path) -> Iterator[dict[str, str]]:
        """Yield the variables with which ssh, and that of a jump host, sends its prompts here."""
        with ExitStack() as stack:
            prompts = stack.enter_context(named_pipe(directory / "prompts"))
            answers = stack.enter_context(named_pipe(directory / "answers"))
            stack.callback(gevent.spawn(self.serve, prompts, answers).kill)
            yield {
                "SSH_ASKPASS": str(ASKPASS),
                "SSH_ASKPASS_REQUIRE": "force",
                # Before 8.4, OpenSSH runs that program only if there is a display.
                "DISPLAY": os.environ.get("DISPLAY") or "none",
                "CONSUL_DOCKER_HOST_PROMPTS": str(directory),
            }

    def serve(self, prompts: int, answers: int) -> None:
        """Answer what the program ASKPASS passes on, until this is killed."""
        stream = Stream(partial(nb_read, prompts))
        while record := stream.until(b"\0"):
            kind, _, prompt = record.decode(errors="replace").partition(":")
            if not kind:
                os.write(answers, f"{self.answer(prompt)}\n".encode())
            elif kind == "none":  # a notice, such as that a security key waits for a touch
                print(one_line(prompt), file=sys.stderr, flush=True)

    def answer(self, prompt: str) -> str:
        """Return the answer to a prompt. A one-time code or a PIN is never repeated: that could lock a token."""
        if "(yes/no" in prompt:
            if key := NEW_KEY.search(prompt):
                owner = f"the jump host {key[1]}" if self._is_jump_host(key[1]) else key[1]
                self.refusals.append(f"unknown host key of {owner}: {key[2]} {key[3]}")
            return "no"
        if PASSPHRASE.match(prompt):
            return str(self.data.get("ssh_key_password") or self.ask(prompt, kept_as=prompt))
        if not PASSWORD.match(prompt):
            return self.ask(prompt, kept_as="")
        if self.is_from_jump_host(prompt):
            return self.ask(prompt, kept_as=prompt)
        return str(self.data.get("ssh_password") or self.ask(prompt, kept_as=value_of(self.options, "user")))

    def _is_jump_host(self, shown: str) -> bool:
        """Return whether the host that ssh shows as "NAME (ADDRESS)" is one on the way."""
        host = value_of(self.options, "hostname")
        port = value_of(self.options, "port")
        known_as = value_of(self.options, "hostkeyalias") or (host if port == "22" else f"[{host}]:{port}")
        return is_proxied(self.options) and shown.partition(" ")[0] != known_as

    def is_from_jump_host(self, prompt: str) -> bool:
        """Return whether a host on the way asks, which must not get the password of the hosts behind it."""
        host = value_of(self.options, "hostkeyalias") or value_of(self.options, "hostname")
        login = f"{value_of(self.options, 'user')}@{host}"
        return is_proxied(self.options) and not prompt.startswith((f"{login}'s ", f"({login}) "))

    def ask(self, prompt: str, *, kept_as: str) -> str:
        """Return the operator's answer, or the earlier one that is kept under this name; empty if there is none."""
        if value_of(self.options, "batchmode") == "yes":
            return ""
        answers = _answers if kept_as else {}
        self.has_waited |= kept_as not in answers or _one_question.locked()
        with _one_question:
            if kept_as not in answers:
                # After Ctrl-C at this prompt, no other login repeats it.
                answers[kept_as] = None
                answers[kept_as] = from_operator(f"{one_line(prompt)} ")
        if answers[kept_as] is None:
            self.refusals.append(f'ssh asks "{one_line(prompt)}", and there is no terminal')
        return answers[kept_as] or ""


def from_operator(prompt: str) -> str | None:
    """Return the answer from the terminal, or from the operator's own SSH_ASKPASS where ssh would run that."""
    program = find_program(os.environ.get("SSH_ASKPASS", ""))
    wish = os.environ.get("SSH_ASKPASS_REQUIRE")
    has_window = wish != "never" and bool(os.environ.get("DISPLAY") or os.environ.get("WAYLAND_DISPLAY"))
    if program and (wish == "force" or (has_window and (wish == "prefer" or not has_terminal()))):
        return run([str(program), prompt], env=dict(os.environ), check=False).stdout.partition("\n")[0]
    return typed(prompt)


def typed(prompt: str) -> str | None:
    """Return what the operator types without an echo; None without a terminal."""
    try:
        with warnings.catch_warnings(), question(prompt):
            # Without a terminal getpass would read the standard input, after this warning.
            warnings.simplefilter("error", getpass.GetPassWarning)
            return getpass.getpass(prompt)
    except EOFError, getpass.GetPassWarning, OSError:
        return None


@contextmanager
def named_pipe(path: Path) -> Iterator[int]:
    """Create a named pipe and yield its descriptor, which holds both ends open."""
    os.mkfifo(path, 0o600)
    descriptor = os.open(path, os.O_RDWR | os.O_NONBLOCK)
    try:
        yield descriptor
    finally:
        os.close(descriptor)
