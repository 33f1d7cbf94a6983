"""Run the real deploy against the fake hosts. Only this file names the deploy's modules."""

import contextlib
import functools
import io
import json
import operator
import pkgutil
import shlex
import sys
import time
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import gevent
import pytest
from gevent.pool import Pool
from pyinfra.api.exceptions import ConnectError
from pyinfra.context import ctx_config, ctx_host, ctx_inventory, ctx_state

from tests.support.simulation import shortcuts
from tests.support.simulation.events import Command, Result
from tests.support.simulation.scripts import ScriptError, Scripts
from tests.support.simulation.world import World

DEPLOY_PACKAGES = ("pyinfra_deploy",)
# The module of each name. Change it here when a name moves.
MODULES = {
    "drive": "pyinfra_deploy.drive",
    "Asked": "pyinfra_deploy.request",
    "Connector": "pyinfra_deploy.ssh.connector",
    "Reply": "pyinfra_deploy.ssh.shell",
    "DEFAULT": "pyinfra_deploy.planning.waves",
    "BuildError": "consul_docker_host.core.errors",
    "Invocation": "consul_docker_host.core.invocation",
    "started_as": "consul_docker_host.core.invocation",
    "read_project": "pyinfra_deploy.inventory.project",
    "command": "pyinfra_deploy.remote.script",
    "text_of": "pyinfra_deploy.remote.script",
    "one_line": "pyinfra_deploy.remote.script",
    "printable": "pyinfra_deploy.remote.script",
    "secret_text": "pyinfra_deploy.inventory.data",
    "key_of": "pyinfra_deploy.inventory.data",
    "setting_fault": "pyinfra_deploy.inventory.data",
    "content_digest": "pyinfra_deploy.inventory.content",
    "local_packages": "pyinfra_deploy.inventory.index",
}
# The results of these are cached for speed; those of the readers of local files only during one command.
PURE = ("one_line", "printable", "key_of", "setting_fault")
READERS = ("content_digest", "local_packages", "secret_text")
# Nothing changes while the deploy waits, so a few polls show as much as ninety.
SLEEP_FACTOR = 46


class Deploy:
    """The real deploy, with another connector and another clock."""

    def __init__(self) -> None:
        self.world = World()
        # Importing pyinfra's command line would patch the standard library for all other tests.
        with mock.patch("gevent.monkey.patch_all"):
            self.real = SimpleNamespace(**{name: pkgutil.resolve_name(f"{at}:{name}") for name, at in MODULES.items()})
            self.local_files = self._cached(READERS)
            self.patches = [*self._patches(), *shortcuts.of_pyinfra()]

    def run(self, command: Command, world: World, inventory: Path) -> Result:
        self.world = world
        stdout = io.StringIO()
        stderr = io.StringIO()
        with (
            _patched(self.patches),
            self._as_new_process(inventory.parent),
            contextlib.redirect_stdout(stdout),
            contextlib.redirect_stderr(stderr),
        ):
            code = self._drive(command, inventory.name)
        if world.trace.errors:
            raise world.trace.errors[0]
        return Result(code=code, stdout=stdout.getvalue(), stderr=stderr.getvalue())

    def _drive(self, command: Command, inventory: str) -> int:
        options = {name: getattr(command, name) for name in ("action", "limit", "to", "allow", "dry", "json")}
        try:
            return self.real.drive(self.real.Asked(inventory=inventory, waves=self.real.DEFAULT, **options))
        except self.real.BuildError as error:
            sys.stderr.write(f"{error}\n")
            return 1

    @contextlib.contextmanager
    def _as_new_process(self, directory: Path) -> Iterator[None]:
        try:
            with (
                contextlib.chdir(directory),
                self.real.started_as(self.real.Invocation(command="cdh", project=directory)),
            ):
                yield
        finally:
            sys.modules["pyinfra_cli.util"].PYTHON_CODES.clear()
            for cached in (self.real.read_project, *self.local_files.values()):
                cached.cache_clear()
            for context in (ctx_config, ctx_host, ctx_inventory, ctx_state):
                context.reset()
            # gevent drops killed greenlets only when its loop runs.
            gevent.sleep(0)

    def _patches(self) -> Iterator[shortcuts.Patch]:
        real = self.real
        yield real.Connector, "connect", functools.partialmethod(_connect, self)
        yield real.Connector, "execute", functools.partialmethod(_execute, self)
        replacements = {
            **self._clock(),
            # Hosts take turns, and all that they do until the pool ends counts as simultaneous.
            Pool: lambda _size: SimpleNamespace(spawn=operator.call, join=lambda: None, kill=self.world.end_moment),
            # A script travels as its name, which saves quoting and parsing its text.
            real.command: lambda *words: json.dumps(words),
            real.text_of: str,
            **self._cached(PURE),
            **self.local_files,
            **shortcuts.OF_STANDARD_LIBRARY,
        }
        modules = [module for name, module in sys.modules.items() if name.startswith(DEPLOY_PACKAGES)]
        yield from shortcuts.wherever_imported(replacements, modules)

    def _cached(self, names: tuple[str, ...]) -> dict:
        functions = (getattr(self.real, name) for name in names)
        return {each: functools.lru_cache(maxsize=1024)(each) for each in functions}

    def _clock(self) -> dict:
        def now() -> float:
            return self.world.now

        def sleep(seconds: float) -> None:
            self.world.now += seconds * SLEEP_FACTOR

        class Datetime(datetime):
            @classmethod
            def now(cls, tz=None):
                return datetime.fromtimestamp(now(), tz)

        return {time: SimpleNamespace(monotonic=now, time=now, sleep=sleep), datetime: Datetime}


def _connect(connector, deploy: Deploy) -> None:
    name = connector.host.name
    if not deploy.world.reached_as(name).is_up:
        raise ConnectError(f"ssh: connect to host {name} port 22: No route to host")


def _execute(connector, deploy: Deploy, command, source, **_arguments):
    world = deploy.world
    host = world.reached_as(connector.host.name)
    world.trace.round_trips[host.name] += 1
    scripts = Scripts(world, host, source.read() if source else b"")
    lines = (command if isinstance(command, str) else command.get_raw_value()).splitlines()
    connector.complaint = ""
    try:
        return deploy.real.Reply(code=0, stdout=b"".join(scripts.run(*_words(line)) for line in lines), stderr=b"")
    except ScriptError as error:
        connector.complaint = str(error)
        return deploy.real.Reply(code=1, stdout=b"", stderr=str(error).encode())
    except Exception as error:
        world.trace.errors.append(error)
        raise


@functools.lru_cache(maxsize=256)
def _words(line: str) -> list[str]:
    return json.loads(line) if line.startswith("[") else shlex.split(line)


@contextlib.contextmanager
def _patched(patches: list[shortcuts.Patch]) -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patcher:
        for patch in patches:
            patcher.setattr(*patch)
        yield


@functools.cache
def current_deploy() -> Deploy:
    return Deploy()
