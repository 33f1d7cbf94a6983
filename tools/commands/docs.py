"""The task of the documentation."""

import inspect
import json
import re
import sys
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from consul_docker_host.commands.options import help_of
from consul_docker_host.commands.program import sections
from consul_docker_host.commands.table import IN_CHECKOUT, OF_USERS
from consul_docker_host.commands.wiring import Command, Wiring
from consul_docker_host.core.report import say
from consul_docker_host.core.workspace import Workspace, write_text
from tools.commands.table import OF_CHECKOUT
lazy from consul_docker_host.settings.load import project_settings
lazy from consul_docker_host.testbed.distributions import platform_rows, read_distributions
lazy from host_program.cli import commands
lazy from host_program.health import checks as host_checks
lazy from host_program.health import items as host_items
lazy from tools.docs.commands_page import TaskHelp, describe_host_commands, describe_items, describe_tasks
lazy from tools.docs.figures import read_benchmarks
lazy from tools.docs.markdown import table, with_parts
lazy from tools.docs.performance_page import describe_results
lazy from tools.docs.pictures import draw_pictures
lazy from tools.docs.settings_page import describe_deploy_keys, describe_settings
lazy from tools.docs.site import build_site

# The long form of an option, which may be --[no-]NAME.
LONG = re.compile(r"--(?:\[no-\])?([a-z-]+)")


def build_docs() -> None:
    """Build the documentation as a site with a search, into build/docs.

    Pictures and reference tables are written into docs/ first, from the code and data that they show.
    """
    work = Workspace()
    for path, text in generated_pages(work).items():
        if not path.is_file() or path.read_text() != text:
            write_text(path, text)
            say(f"{work.shown(path)}: written; commit it")
    say(work.shown(build_site(work)))


def generated_pages(work: Workspace) -> Mapping[Path, str]:
    """Return the files that follow from code and data, or have a table that does, with their texts."""
    parts = {
        "platforms": table(("system", "tests"), platform_rows(read_distributions())),
        "settings": describe_settings(work),
        "deploy keys": describe_deploy_keys(),
        "items": describe_items(
            {name: sys.modules[check.__module__].__doc__ or "" for name, check in host_checks.CHECKS.items()}
        ),
        "host commands": describe_host_commands(commands.COMMANDS),
        "tasks": describe_tasks(tasks_of_cdh()),
        **{task: describe_results(task, benchmark) for task, benchmark in read_benchmarks(work).items()},
    }
    schema = work.root / "docs/schemas/check.schema.json"
    return {
        **draw_pictures(work, project_settings(work)),
        schema: with_items(schema.read_text(), host_items.NAMES),
        **{page: with_parts(page.read_text(), parts) for page in sorted(work.root.glob("docs/**/*.md"))},
    }


def with_items(schema: str, names: Sequence[str]) -> str:
    """Return the schema of `check --json` with these names of items."""
    return re.sub(r'("name": \{\s*"enum": )\[[^]]*\]', lambda found: found[1] + json.dumps(names), schema, count=1)


def checkout_commands() -> Mapping[str, Command]:
    """Return all commands of a checkout by the names of their tasks."""
    return {**OF_CHECKOUT, "docs": build_docs}


def tasks_of_cdh() -> list[TaskHelp]:
    """Return the tasks that users have, by the names that cdh gives them."""
    names = {IN_CHECKOUT.get(name, name): name for name in OF_USERS}
    return [replace(task, name=names[task.name]) for task in tasks_with_help() if task.name in names]


def tasks_with_help() -> Iterator[TaskHelp]:
    """Yield every task, in the order of --list."""
    tasks = Wiring(prepare=lambda *_: None).collection({**OF_USERS, **checkout_commands()})
    contexts = {str(context.name).removesuffix(".all"): context for context in tasks.to_contexts()}
    for name in (name for names in sections(contexts).values() for name in names):
        # Invoke gives an argument its help only once, so the texts are taken from our own table.
        options = []
        for flags, _ in contexts[name].help_tuples():
            option = LONG.findall(flags)[-1]
            options.append((flags, help_of(name, str(contexts[name].args[option].attr_name or option))))
        yield TaskHelp(name=name, text=inspect.getdoc(tasks[name]) or "", options=options)
