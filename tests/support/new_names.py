"""Name each public Python name that no release had, and that is not listed as intended. `./inv lint` runs this."""

from __future__ import annotations

import ast
import importlib
import io
import sys
from contextlib import redirect_stderr
from pathlib import Path

from tests.support.python_names import PACKAGES, RECORDS, lines_of, modules_of, recorded

INTENDED = RECORDS / "intended-names.txt"
SHOWN = "tests/released/intended-names.txt"


def dotted(module, line):
    """Return the complete name in a line of a record."""
    return f"{module}.{line.strip().partition('(')[0]}" if line.startswith(" ") else module


def public_names(packages):
    """Yield each public name with its module and that module's file."""
    modules = [each for package in packages for each in modules_of(package)]
    # To import a former name adds members to today's classes, so `compat` comes last.
    for module, path in sorted(modules, key=lambda each: "compat" in each[0].split(".")):
        yield module, module, path
        for line in lines_of(importlib.import_module(module), path):
            yield dotted(module, line), module, path


def line_of(path, names):
    """Return the number of the line that defines the last of these nested names; 1 if there is none."""
    node = ast.parse(path.read_bytes())
    for name in names:
        node = next((each for each in ast.walk(node) if name_defined_by(each) == name), node)
    return getattr(node, "lineno", 1)


def name_defined_by(node):
    if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
        return node.name
    is_stored = isinstance(getattr(node, "ctx", None), ast.Store)
    return getattr(node, "id", getattr(node, "attr", None)) if is_stored else None


def intended_in(text):
    """Return the number of each name's line in the list."""
    names = (line.partition("#")[0].strip() for line in text.splitlines())
    return {name: number for number, name in enumerate(names, 1) if name}


def complaints(packages, released, intended):
    """Yield a line for each new name that is not intended, and for each intended one that is not new."""
    new = {name: (module, path) for name, module, path in public_names(packages) if name not in released}
    refused = new.keys() - intended.keys()
    for name, (module, path) in new.items():
        owner = name.rpartition(".")[0]
        # An underscore before a module or a class also hides what is in it.
        if name in refused and owner not in refused:
            line = line_of(path, name.removeprefix(module).split(".")[1:])
            place = path.relative_to(Path.cwd()) if path.is_relative_to(Path.cwd()) else path
            yield (
                f"{place}:{line}: {name} is a new public name, which every later release would have to keep;"
                f" begin it with an underscore, or add it to {SHOWN} if users are meant to use it"
            )
    for name, line in intended.items():
        if name not in new:
            yield f"{SHOWN}:{line}: {name} does not exist, or a release has it already; delete this line"


if __name__ == "__main__":
    known = {dotted(module, line) for module, line in recorded()}
    # A deprecated module prints a warning when it is imported.
    with redirect_stderr(io.StringIO()):
        found = list(complaints(PACKAGES, known, intended_in(INTENDED.read_text(encoding="utf-8"))))
    sys.exit("\n".join(found) or None)
