"""The command line: Invoke, which suggests the nearest option or task for a typing mistake."""

import difflib
import inspect
import os
import re
import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
lazy import tomllib

from invoke.collection import Collection
from invoke.completion.complete import complete
from invoke.config import Config
from invoke.exceptions import ParseError
from invoke.parser.context import ParserContext
from invoke.parser.parser import ParseResult
from invoke.program import Program

from consul_docker_host.commands.build import read_settings
from consul_docker_host.commands.options import SETTINGS, given_of
from consul_docker_host.commands.table import IN_CHECKOUT, OF_USERS
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.invocation import command
from consul_docker_host.core.workspace import ROOT, Workspace

# Invoke uses these options for programs that it runs itself. Our tasks do not, so `--dry deploy` would deploy.
WITHOUT_EFFECT = {"command-timeout", "config", "dry", "echo", "hide", "prompt-for-sudo-password", "pty", "warn-only"}
# Completion scripts pass the first one, and the second one has no use in a virtual environment.
HIDDEN = WITHOUT_EFFECT | {"complete", "write-pyc"}
OPTION_HELP = {"help": "Show this help, or that of a task", "list": "List the tasks, or those of a group"}
# The exit code that a shell reports for a program that SIGPIPE has ended.
PIPE_CLOSED = 141
# What `./inv` alone shows, and the list begins with.
COMMON = ("build", "verify", "test", "deploy", "deploy.status", "deploy.rollback", "image", "repo", "consul")
# Invoke's name for the default task of a group, such as "build.all (build)".
DEFAULT_TASK = re.compile(r"(?P<group>[a-z]+)\.all \((?P=group)\)")
UNKNOWN = re.compile(r"No idea what '(?P<word>.*)' is!", re.DOTALL)
NO_VALUE = re.compile(r"Flag <Argument: (?P<name>\S+).*> needed value and was not given one!", re.DOTALL)
NO_ARGUMENT = re.compile(r"'(?P<task>.*)' did not receive required positional arguments: '(?P<name>[^']*)'.*")


class OwnConfig(Config):
    """Invoke's defaults alone: its files and variables are for the programs of the user's own tasks."""

    def load_base_conf_files(self) -> None:
        """Read neither /etc/invoke.* nor ~/.invoke.*."""

    def load_project(self, merge: bool = True) -> None:
        """Read no invoke.* beside tasks.py."""

    def load_shell_env(self) -> None:
        """Read no INVOKE_* variables."""


class Inv(Program):
    """Run Invoke with one collection of tasks."""

    def __init__(self, tasks: Collection, *, name: str = "inv", common: Sequence[str] = COMMON) -> None:
        super().__init__(namespace=tasks, name=name, binary=name, binary_names=[name], config_class=OwnConfig)
        self.common = common

    def run(self, argv: list[str] | None = None, exit: bool = True) -> None:  # noqa: A002 - Invoke's own name
        """Run the tasks; a reader that has seen enough, such as `head`, causes no error."""
        try:
            try:
                super().run(argv, exit)
            finally:  # Invoke ends the program itself
                sys.stdout.flush()
        except BrokenPipeError:
            # Python writes the rest at its exit: https://docs.python.org/3/library/signal.html#note-on-sigpipe
            os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
            sys.exit(PIPE_CLOSED)

    def parse_core(self, argv: list[str] | None) -> None:
        """Parse the options that do not belong to a task, and leave Python's cache of bytecode on."""
        was_on = not sys.dont_write_bytecode
        super().parse_core(argv)
        # Invoke turns it off. Since ./inv installs no bytecode, each run would compile all that its task imports.
        if was_on:
            sys.dont_write_bytecode = False

    def parse_tasks(self) -> None:
        """Parse the tasks and their options; report all mistakes at once."""
        mistakes: list[str] = []
        self.tasks = ParseResult()
        while True:
            try:
                super().parse_tasks()
            except ParseError as error:
                mistakes.append(explain(error, self.contexts(), self.options()))
                if self._leave_out(error):
                    continue
            break
        if mistakes:
            raise ParseError("\n".join([*mistakes, *_mistakes_in_settings(self.tasks)]))

    def _leave_out(self, error: ParseError) -> bool:
        """Remove an unknown word, with its value, from what is parsed; return False if there is none."""
        unknown = UNKNOWN.fullmatch(str(error))
        words = self.core.unparsed
        place = next((at for at, word in enumerate(words) if unknown and word.split("=")[0] == unknown["word"]), None)
        if place is None:
            return False
        word, *following = words[place : place + 2]
        is_value = word.startswith("-") and "=" not in word and following and not following[0].startswith("-")
        del words[place : place + (2 if is_value and following[0] not in self.contexts() else 1)]
        return True

    def parse_cleanup(self) -> None:
        """Refuse options without effect; answer --help and --list."""
        if self.args.complete.value:
            complete(
                names=self.binary_names,
                core=self.core,
                initial_context=self.options(),
                collection=self.collection,
                parser=self.parser,
            )
        try:
            for name in sorted(WITHOUT_EFFECT):
                if self.args[name].value:
                    raise ParseError(f"No idea what '--{name}' is!")
            group = self.args.list.value
            if isinstance(group, str) and group not in self.collection.collections:
                near = _nearest(group, self.collection.collections)
                raise ParseError(f"unknown group {group}{near}\n  {command()} --list shows all tasks")
            super().parse_cleanup()
        except ParseError as error:
            raise ParseError(explain(error, self.contexts(), self.options()), error.context) from None

    def options(self) -> ParserContext:
        """Return the options that do not belong to a task, as far as people use them."""
        arguments = [argument for argument in self.core_args() if argument.name not in HIDDEN]
        for argument in arguments:
            argument.help = OPTION_HELP.get(str(argument.name), (argument.help or "").removesuffix("."))
        return ParserContext(args=arguments)

    def print_help(self) -> None:
        """Print the common tasks, and with --help the options that do not belong to a task."""
        print(f"Usage: {self.binary} [OPTIONS] TASK [TASK OPTIONS]\n")
        self.print_columns([(name, first_line(self.collection[name])) for name in self.common])
        if self.args.help.value:
            print("Options:\n")
            self.print_columns(self.options().help_tuples())
        print(f"{command()} --list shows all tasks, {command()} --help TASK the options of one.")

    def print_version(self) -> None:
        """Print the version of the packages that are built by default."""
        settings = tomllib.loads((ROOT / "packaging" / "settings.toml").read_text())
        print(f"consul-docker-host {settings['package']['version']}")

    def display_with_columns(self, pairs: Sequence[tuple[str, str | None]], extra: str = "") -> None:
        """Print the common tasks, the users' other tasks, and last those for working on this project."""
        if extra or self.list_root or self.list_depth:
            super().display_with_columns(pairs, extra)
            return
        tasks = {DEFAULT_TASK.sub(r"\g<group>", name): text for name, text in pairs}
        for title, names in sections(tasks, self.common).items():
            if names:
                print(f"{title}:\n")
                self.print_columns([(name, tasks[name]) for name in names])

    def task_list_opener(self, extra: str = "") -> str:
        """Return the heading of the list of tasks."""
        del extra
        return "Tasks"

    def print_task_help(self, name: str) -> None:
        """Print a task's help like other command lines, instead of Invoke's with the heading "Docstring:"."""
        options = self.parser.contexts[name].help_tuples()
        print(f"Usage: {self.binary} {name.removesuffix('.all')}{' [OPTIONS]' if options else ''}\n")
        print(inspect.getdoc(self.collection[name]))
        if options:
            print("\nOptions:")
            self.print_columns(options)

    def contexts(self) -> dict[str, ParserContext]:
        """Return the options of each task, by the names and the aliases of the tasks."""
        named: dict[str, ParserContext] = {}
        for context in self.collection.to_contexts():
            named |= {name: context for name in (context.name, *context.aliases) if name}
        return named


def sections(tasks: Mapping[str, object], common: Sequence[str] = COMMON) -> dict[str, list[str]]:
    """Return the names of tasks by the headings of the list, in its order."""
    of_users = {*OF_USERS, *IN_CHECKOUT.values()}
    others = sorted(set(tasks) - set(common))
    return {
        "Common tasks": [name for name in common if name in tasks],
        "Other tasks": [name for name in others if name in of_users],
        "Tasks for developing consul-docker-host": [name for name in others if name not in of_users],
    }


def first_line(task: object) -> str:
    """Return the first line of a task's description, as Invoke's own list shows it."""
    return (inspect.getdoc(task) or "").partition("\n")[0]


def _mistakes_in_settings(tasks: Sequence[ParserContext]) -> Iterator[str]:
    """Yield what is wrong with the settings that the tasks would use."""
    options = [{name: task.args[name].value for name in SETTINGS} for task in tasks if "settings" in task.args]
    for given in dict.fromkeys(map(given_of, options)):
        try:
            read_settings(Workspace(), given)
        except BuildError as error:
            yield str(error)


def explain(error: ParseError, tasks: Mapping[str, ParserContext], core: ParserContext) -> str:
    """Return Invoke's error in plain words with the nearest option or task; errors of other kinds are unchanged."""
    text, full_name = str(error), (error.context.name or "") if error.context else ""
    # A group's default task is called by the group's name: build, not build.all.
    task = full_name.removesuffix(".all")
    prefix = f"{task}: " if task else ""
    help_hint = f"{command()} --help {task} shows its options" if task else f"{command()} --help shows all options"
    if missing := NO_VALUE.fullmatch(text):
        return f"{prefix}--{missing['name']} needs a value\n  {help_hint}"
    if missing := NO_ARGUMENT.fullmatch(text):
        task = missing["task"]
        return f"{task}: --{missing['name']} is missing\n  {command()} --help {task} shows its options"
    unknown = UNKNOWN.fullmatch(text)
    if not unknown:
        return text
    # Invoke has already escaped control characters.
    word = unknown["word"]
    if word.startswith("-"):
        able = dict.fromkeys(name.removesuffix(".all") for name, each in tasks.items() if "--dry" in each.flags)
        if word in {"--dry", "-R"} and able:
            help_hint = f"these tasks have a --dry of their own, behind their names: {', '.join(able)}"
        return f"{prefix}unknown option {word}{_nearest(word, _options(tasks.get(full_name), core))}\n  {help_hint}"
    members = [name for name in tasks if name.startswith(f"{word}.")]
    if members:
        return f"{word} is a group of tasks: {', '.join(members)}\n  {command()} --list {word} explains them"
    return f"unknown task {word}{_nearest(word, tasks)}\n  {command()} --list shows all tasks"


def _options(task: ParserContext | None, core: ParserContext) -> list[str]:
    contexts = [context for context in (task, core) if context]
    return [option for context in contexts for option in (*context.flags, *context.inverse_flags)]


def _nearest(word: str, choices: Iterable[str]) -> str:
    names = list(choices)
    # `build deb` means build.deb.
    members = [name for name in names if name.endswith(f".{word}")]
    near = members[:1] or difflib.get_close_matches(word.lower(), names, n=1)
    return f"; did you mean {near[0]}?" if near else ""
