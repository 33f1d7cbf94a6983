"""Turn a command into a task of Invoke: its options, what it needs first, and one message for a mistake."""

import contextlib
import functools
import inspect
import itertools
import signal
import sys
import threading
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass

from invoke.collection import Collection
from invoke.context import Context
from invoke.exceptions import Exit

from consul_docker_host.commands.options import OptionTask, arguments_of, help_of, options_of
from consul_docker_host.core.errors import BuildError, ReportedError, ReportedInterrupt, describe, was_interrupted
from consul_docker_host.core.invocation import Invocation, command, invocation, started_as

Command = Callable[..., None]
# Invoke takes these letters for options of its own, even behind a task's name, so `deploy -d` would deploy.
MISTAKABLE = {"-c": "channel", "-d": "dry", "-r": "region"}
STARTS_HOSTS = "it runs Linux's Consul, and hosts in containers"
# Why a task needs Linux. A name with a dot at its end stands for all tasks of that group.
NEEDS_LINUX = {
    "bench.": "it measures with Linux's tools",
    "image": "it fills the image in namespaces",
    "repo": "it replaces the repository with a system call of Linux",
    "setup.system": "it installs Debian's packages",
    "test": STARTS_HOSTS,
    "test.": STARTS_HOSTS,
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Wiring:
    """What the tasks of one program share.

    ``prepare`` gets a task's name and arguments before it runs, and provides the packages that the task imports.
    """

    prepare: Callable[[str, Mapping[str, object]], None]
    way: Callable[[], Invocation] = invocation

    def task(self, name: str, function: Command) -> OptionTask:
        """Return a task with the function's own options that reports a mistake in one message, without a traceback."""
        options = options_of(function)
        defaults = {option.name: option.default for option in options if option.default is not option.empty}

        @functools.wraps(function)
        def body(context: Context, **given: object) -> None:
            with _reported(), started_as(self.way()):
                if context.config.run.dry:  # only plain `invoke` accepts it: see WITHOUT_EFFECT
                    raise BuildError("unknown option --dry", hint=f"{command()} --help shows all options")
                _refuse_mistaken_letters(name, defaults)
                refuse_other_system(name)
                arguments = arguments_of(function, defaults | given)
                self.prepare(name, arguments)
                function(**arguments)

        context = inspect.Parameter("context", inspect.Parameter.POSITIONAL_OR_KEYWORD)
        body.__signature__ = inspect.Signature([context, *options])  # type: ignore[attr-defined]
        return OptionTask(body, help={option.name: help_of(name, option.name) for option in options})

    def collection(self, commands: Mapping[str, Command], *, known_as: Mapping[str, str] | None = None) -> Collection:
        """Return the commands as tasks; a name that others begin with is the default task of their group.

        ``known_as`` has the names under which the tables of options know some of them.
        """
        tasks = Collection()
        groups = {group: Collection(group) for group, dot, _ in (name.partition(".") for name in commands) if dot}
        for name, function in commands.items():
            group, _, member = name.partition(".")
            task = self.task((known_as or {}).get(name, name), function)
            if group in groups:
                groups[group].add_task(task, name=member or "all", default=not member)
            else:
                tasks.add_task(task, name=name)
        for each in groups.values():
            tasks.add_collection(each)
        return tasks


def _refuse_mistaken_letters(task: str, options: Mapping[str, object]) -> None:
    for word in itertools.dropwhile(lambda word: task not in word, sys.argv[1:]):
        if (option := MISTAKABLE.get(word[:2])) in options:
            raise BuildError(f"{task}: unknown option {word[:2]}", hint=f"write --{option}")


@contextlib.contextmanager
def _reported() -> Iterator[None]:
    # A cancelled pipeline sends these signals; they end the task like Ctrl-C, with nothing left behind.
    if threading.current_thread() is threading.main_thread():
        for number in (signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, signal.default_int_handler)
    try:
        yield
    except ReportedError:
        raise Exit(code=1) from None
    except ReportedInterrupt:
        raise Exit(code=130) from None
    except (KeyboardInterrupt, BuildError, OSError, MemoryError, RecursionError) as error:
        if was_interrupted(error):
            raise Exit("interrupted: dist/ contains only finished artefacts", code=130) from None
        raise Exit(describe(error), code=1) from None


def refuse_other_system(task: str) -> None:
    """Raise BuildError if the task needs Linux, and this machine has another system."""
    group = task.partition(".")[0]
    reason = NEEDS_LINUX.get(task) or NEEDS_LINUX.get(f"{group}.")
    system = sys.platform.replace("darwin", "macOS")
    if reason and system != "linux":
        raise BuildError(
            f"this task needs Linux, not {system}: {reason}",
            hint="run it in your pipeline, or in a virtual machine with Linux",
        )
