"""Each public Python name of each release works with its arguments, from the wheel and in a checkout."""

from __future__ import annotations

import sys
import zipfile

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from tests.support.python_names import PACKAGES, accepts

# The newest first: what an older name loads must not be what makes a newer one work.
RELEASES = ("0.7.0", "0.6.0", "0.5.0", "0.4.0", "5f246b5f", "a5ff597", "b12270f", "7ecead3")
CHECKOUT = f"{ROOT}:{ROOT / 'packaging'}:{ROOT / 'files/usr/lib/consul-docker-host'}"


@pytest.fixture(scope="module")
def installed(tmp_path_factory):
    """Give a directory with the content of the wheel."""
    folder = tmp_path_factory.mktemp("installed")
    run([sys.executable, "-m", "hatchling", "build", "--target=wheel", f"--directory={folder}"], cwd=ROOT)
    with zipfile.ZipFile(next(folder.glob("*.whl"))) as wheel:
        wheel.extractall(folder)
    return folder


def broken_names(path, packages, cwd):
    records = [str(ROOT / f"tests/released/python-{release}.txt") for release in RELEASES]
    script = str(ROOT / "tests/support/python_names.py")
    return run([sys.executable, "-BP", script, ",".join(packages), *records], cwd=cwd, env={"PYTHONPATH": path}).stdout


def test_every_released_name_works_in_a_checkout(tmp_path):
    assert broken_names(CHECKOUT, PACKAGES, tmp_path).splitlines() == []


def test_every_released_name_works_from_the_wheel(installed, tmp_path):
    assert broken_names(str(installed), ("consul_docker_host", "pyinfra_deploy"), tmp_path).splitlines() == []


def test_cdh_loads_neither_the_maintainers_tools_nor_former_names(installed, tmp_path):
    program = (
        "import importlib, pkgutil, sys, consul_docker_host as top\n"
        "for each in pkgutil.iter_modules(top.__path__, 'consul_docker_host.'):\n"
        "    if each.ispkg and not each.name.endswith(('.compat', '.maintainers')):\n"
        "        for inner in pkgutil.iter_modules(importlib.import_module(each.name).__path__, each.name + '.'):\n"
        "            importlib.import_module(inner.name)\n"
        "print(*sys.modules)"
    )
    loaded = run([sys.executable, "-Bc", program], cwd=tmp_path, env={"PYTHONPATH": str(installed)}).stdout.split()
    assert "consul_docker_host.commands.cdh" in loaded
    assert [name for name in loaded if ".maintainers" in name or ".compat.names" in name] == []


@pytest.mark.parametrize(
    ("new", "old", "is_accepted"),
    [
        ("(a, b=0, *, c=0)", "(a)", True),
        ("(a, b)", "(a, *, b)", True),
        ("(a, b)", "(a)", False),
        ("(a, b)", "(a, b=0)", False),
        ("(b, a)", "(a, b)", False),
        ("(a, c)", "(a, b)", False),
        ("(a, *, b)", "(a, b)", False),
        ("(*, a)", "(*, a, b=0)", False),
        ("()", "(*names)", False),
        ("", "()", False),
    ],
)
def test_a_signature_is_kept_only_if_it_takes_every_former_call(new, old, is_accepted):
    assert accepts(new, old) is is_accepted
