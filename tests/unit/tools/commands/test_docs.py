"""The pages that follow from code and data: those of the checkout are current."""

from consul_docker_host.commands.table import OF_USERS
from consul_docker_host.core.workspace import ROOT, Workspace
from tools.commands.docs import generated_pages, tasks_of_cdh, tasks_with_help


def test_the_generated_pages_are_current() -> None:
    pages = generated_pages(Workspace())
    assert len(pages) > 10
    outdated = [str(path.relative_to(ROOT)) for path, text in pages.items() if path.read_text() != text]
    assert outdated == [], "./inv docs writes them"


def test_every_option_of_a_task_has_its_text() -> None:
    tasks = {task.name: task for task in tasks_with_help()}
    assert tasks["build"].text.startswith("Build the deb, the rpm")
    assert all(text for task in tasks.values() for _, text in task.options)
    assert dict(tasks["image"].options)["--with=STRING"].startswith("consul=FILE")


def test_the_reference_has_the_tasks_of_cdh_and_no_others() -> None:
    tasks = {task.name: task for task in tasks_of_cdh()}
    assert set(tasks) == set(OF_USERS)
    assert tasks["test"].text.startswith("Build your package")
