"""The former arguments of classes in docs."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any


def _commands_page(module: Any) -> None:
    today = module.tasks_page

    @dataclass(frozen=True, slots=True, kw_only=True)
    class TaskHelp(module.TaskHelp):  # type: ignore[misc]
        """A task as its help shows it; 0.2.0 also named the ``programs`` that have it."""

        programs: Sequence[str] = ()

    def tasks_page(tasks: Sequence[Any], **keywords: Any) -> str:
        """Return the page of the tasks."""
        page: str = today(tasks, **keywords)
        for task in tasks:
            if programs := " and ".join(map(module.code, getattr(task, "programs", ()))):
                head = f"## {task.name}\n\n{module.help_text(task.text)}"
                page = page.replace(head, f"{head}\n\nA task of {programs}.", 1)
        return page

    TaskHelp.__module__, TaskHelp.__qualname__ = module.__name__, "TaskHelp"
    module.TaskHelp, module.tasks_page = TaskHelp, tasks_page


ADAPTERS = {"docs.commands_page": _commands_page}
