"""The reference of commands: what a program's help says, as sections and tables."""

from host_program.cli.commands import COMMANDS
from tools.docs.commands_page import TaskHelp, describe_host_commands, describe_items, describe_tasks


def test_each_command_of_a_host_has_a_usage_line() -> None:
    lines = describe_host_commands(COMMANDS).splitlines()
    usages = [line for line in lines if line.startswith("consul-docker-host ")]
    assert [usage.split()[1] for usage in usages] == list(COMMANDS)
    assert {"consul-docker-host init", "consul-docker-host restore FILE [--yes]"} <= set(usages)


def test_an_option_of_several_tasks_is_explained_once() -> None:
    shared = ("-s, --settings", "a file")
    text = describe_tasks(
        [
            TaskHelp(name="build", text="Build.", options=[shared, ("--version=STRING", "of the package")]),
            TaskHelp(name="consul", text="Package Consul.", options=[shared, ("--version=STRING", "of Consul")]),
        ]
    )
    assert text.count("a file") == 1
    assert "### cdh build\n\nBuild.\n\n- `--version=STRING`: of the package\n\nShared options: `--settings`.\n" in text


def test_an_item_of_the_check_says_what_it_checks() -> None:
    assert "| `link` | the interface. |" in describe_items({"link": 'Check the item "link": the interface.\n\nMore.'})
