"""Record the public Python names of a release, and find those that the code on Python's path does not honour.

A public name has no leading underscore, and is defined in its module or listed in that module's ``__all__``. To record
a release, run this in the root of its source. It leaves out what the records in tests/released/ already have:

    PYTHONPATH=.:packaging:files/usr/lib/consul-docker-host python PATH/python_names.py >python-VERSION.txt

With the arguments ``PACKAGE,PACKAGE RECORD...`` it prints the names of those top-level packages that are broken.
Run that in the release's source too, and delete the lines that it names from the new record. A class has those members
only after a former name was imported, which the older records test.
"""

from __future__ import annotations

import ast
import dis
import enum
import functools
import importlib
import importlib.util
import inspect
import itertools
import sys
from inspect import Parameter, Signature
from pathlib import Path

PACKAGES = ("consul_docker_host", "devtools", "host_program", "pyinfra_deploy")
# These cannot be imported: pyinfra runs them, or the deploy sends them to hosts.
SCRIPTS = ("pyinfra_deploy.deploy", "pyinfra_deploy.inventory", "pyinfra_deploy.group_data", "pyinfra_deploy.scripts")
POSITIONAL = (Parameter.POSITIONAL_ONLY, Parameter.POSITIONAL_OR_KEYWORD)
RECORDS = Path(__file__).parents[1] / "released"
VARIABLE = (Parameter.VAR_POSITIONAL, Parameter.VAR_KEYWORD)


def modules_of(package):
    spec = importlib.util.find_spec(package)
    for top in map(Path, spec.submodule_search_locations if spec else ()):
        for path in sorted(top.rglob("*.py")):
            parts = path.relative_to(top.parent).with_suffix("").parts
            name = ".".join(parts).removesuffix(".__init__")
            is_script = any(f"{name}.".startswith(f"{script}.") for script in SCRIPTS)
            if not is_script and "._" not in name:
                yield name, path


def defined_in(statements):
    for node in statements:
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
            yield node.name
        elif isinstance(node, ast.Assign | ast.AnnAssign):
            stored = (each for target in getattr(node, "targets", None) or [node.target] for each in ast.walk(target))
            yield from (each.id for each in stored if isinstance(each, ast.Name) and isinstance(each.ctx, ast.Store))


def signature_of(value, *, skip=0):
    """Return the parameters as text, with ``=0`` for any default; empty if it is not callable."""
    if not callable(value):
        return ""
    try:
        parameters = list(inspect.signature(value).parameters.values())[skip:]
    except ValueError:  # a class that is built by C code, as exceptions are
        return "(*args)"
    bare = [
        Parameter(each.name, each.kind, default=each.empty if each.default is each.empty else 0) for each in parameters
    ]
    return str(Signature(bare))


@functools.cache
def members_of(cls):
    """Return the methods, properties, fields and attributes that our own classes give to an instance."""
    members = {}
    for base in reversed(cls.__mro__):
        if not base.__module__.startswith(PACKAGES):
            continue
        members |= dict.fromkeys([*inspect.get_annotations(base), *getattr(base, "__members__", ())], "")
        if code := getattr(vars(base).get("__init__"), "__code__", None):
            members |= dict.fromkeys(attributes_set_by(code), "")
        for name, member in vars(base).items():
            is_method = inspect.isfunction(member) or isinstance(member, classmethod | staticmethod)
            members[name] = signature_of(getattr(base, name), skip=inspect.isfunction(member)) if is_method else ""
    return {name: text for name, text in members.items() if not name.startswith("_")}


def attributes_set_by(code):
    pairs = itertools.pairwise(dis.get_instructions(code))
    return [step.argval for before, step in pairs if step.opname == "STORE_ATTR" and "self" in str(before.argval)]


def lines_of(module, path):
    """Yield an indented line for each public name of a module."""
    own = {*defined_in(ast.parse(path.read_bytes()).body), *vars(module).get("__all__", ())}
    for key in sorted(key for key in own if not key.startswith("_") and hasattr(module, key)):
        value = getattr(module, key)
        is_ours = str(getattr(value, "__module__", "")).startswith(PACKAGES) and hasattr(value, "__qualname__")
        yield f" {key}{signature_of(value) if is_ours else ''}"
        if is_ours and inspect.isclass(value):
            yield from (f" {key}.{member}{text}" for member, text in sorted(members_of(value).items()))


def recorded():
    """Yield each line of the records, with the name of its module."""
    for path in RECORDS.glob("python-*.txt"):
        for line in path.read_text(encoding="utf-8").splitlines()[1:]:
            if not line.startswith(" "):
                module = line
            yield module, line


def record():
    """Yield the lines that no record has, each below the name of its module."""
    known = set(recorded())
    yield "# The public Python names of a release that no other record has; tests/support/python_names.py printed them."
    for name, path in (each for package in PACKAGES for each in modules_of(package)):
        new = [line for line in lines_of(importlib.import_module(name), path) if (name, line) not in known]
        if new or (name, name) not in known:
            yield from (name, *new)


def parsed(text):
    """Return the signature that ``signature_of`` wrote."""
    return inspect.signature(eval(f"lambda {text[1:-1]}: None"))  # noqa: S307 - our own record


def accepts(new, old):
    """Return whether each call of the old signature is a call of the new one, with each argument in its place."""
    if new == old:
        return True
    if not new:
        return False
    new, old = parsed(new), parsed(old)
    named = [each for each in old.parameters.values() if each.kind not in VARIABLE]
    if {each.kind for each in old.parameters.values()} & set(VARIABLE) - {
        each.kind for each in new.parameters.values()
    }:
        return False
    for given in (named, [each for each in named if each.default is each.empty]):
        for by_position in (POSITIONAL, POSITIONAL[:1]):
            arguments = [each.name for each in given if each.kind in by_position]
            try:
                bound = new.bind(*arguments, **{each.name: each.name for each in given if each.kind not in by_position})
            except TypeError:
                return False
            if any(
                name != value
                for name, value in bound.arguments.items()
                if name in old.parameters and isinstance(value, str)
            ):
                return False
    return True


def fault_of(module, line):
    """Return how a recorded name is broken; empty if it works."""
    path, bracket, rest = line.partition("(")
    name, _, member = path.partition(".")
    try:
        value = getattr(module, name)
    except (AttributeError, ImportError):
        return "" if member else "is missing"
    if member and member not in (members_of(value) if inspect.isclass(value) else ()):
        return "is missing"
    # Python itself defines how an enumeration is called, and describes that differently in each version.
    if not member and isinstance(value, enum.EnumMeta):
        return ""
    today = members_of(value)[member] if member else signature_of(value)
    return f"is now {today or 'not callable'}" if bracket and not accepts(today, bracket + rest) else ""


def broken(text, packages):
    """Yield each name of a record that is missing, or refuses a call that the release accepted."""
    name, module = "", None
    for line in text.splitlines()[1:]:
        if line.startswith(" "):
            if module and (fault := fault_of(module, line[1:])):
                yield f"{name}.{line[1:]} {fault}"
            continue
        name, module = line, None
        # To import a former name may add to a class.
        members_of.cache_clear()
        try:
            module = importlib.import_module(name) if name.partition(".")[0] in packages else None
        except ImportError as error:
            yield f"{name} cannot be imported: {error}"


def report(packages, *records):
    for path in map(Path, records):
        yield from (f"{path.stem}: {line}" for line in broken(path.read_text(encoding="utf-8"), packages.split(",")))


if __name__ == "__main__":
    sys.stdout.writelines(f"{line}\n" for line in (report(*sys.argv[1:]) if sys.argv[1:] else record()))
