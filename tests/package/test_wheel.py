"""The builder's wheel and sdist: the whole payload and nothing else, and the same wheel from both."""

import email
import shutil
import sys
import tarfile
import zipfile

import pytest

from consul_docker_host.core.checkout import project_files
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from tools.release.version import current_version

pytestmark = pytest.mark.slow

BUILDER = "packaging/consul_docker_host/"
PACKAGES = (BUILDER, "host_program/", "pyinfra_deploy/")
NEW = ("files/usr/share/new/build/file", "packaging/new/file")
LEFT_BEHIND = (
    *("dist/a.deb", "build/a", "secret.key", ".env", "packaging/images/mkosi/packages/a.deb"),
    *(f"{folder}__pycache__/a.pyc" for folder in PACKAGES),
)
IMPORT_ALL = """
import importlib, os, pkgutil, sys, consul_docker_host as top
assert top.__file__.startswith(os.getcwd())
for each in pkgutil.iter_modules(top.__path__, "consul_docker_host."):
    if each.ispkg:
        for inner in pkgutil.iter_modules(importlib.import_module(each.name).__path__, each.name + "."):
            importlib.import_module(inner.name)
print(*sys.modules)
"""


def build(source, target):
    run([sys.executable, "-m", "hatchling", "build", f"--target={target}", "--directory=out"], cwd=source)
    (built,) = source.glob("out/*.whl" if target == "wheel" else "out/*.tar.gz")
    return built


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    """Give a checkout in which somebody has worked, in a directory with a space in its name."""
    copy = tmp_path_factory.mktemp("wheel") / "my checkout"
    for name in (*project_files(ROOT), *NEW, *LEFT_BEHIND):
        (copy / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / ("LICENSE" if name in NEW + LEFT_BEHIND else name), copy / name)
    return copy


@pytest.fixture(scope="module")
def wheel(source):
    return build(source, "wheel")


def shipped():
    tops = ("docs/pipelines/", "files/", "packaging/", *PACKAGES, "CHANGELOG.md", "locks/fpm.sha256")
    return {name for name in (*project_files(ROOT), *NEW) if name.startswith(tops)}


def place_of(name):
    if name.startswith(PACKAGES):
        return name.removeprefix("packaging/")
    return f"consul_docker_host/data/{name}"


def test_the_wheel_has_the_builder_the_deploy_and_the_payload(source, wheel):
    names = {name for name in shipped() if name.startswith(BUILDER) or not name.endswith("/README.md")}
    expected = {place_of(name): (source / name).read_bytes() for name in names - {"packaging/hatch_build.py"}}
    with zipfile.ZipFile(wheel) as archive:
        content = {name: archive.read(name) for name in archive.namelist() if ".dist-info/" not in name}
    assert content.keys() == expected.keys()
    assert content == expected
    assert {name.partition("/")[0] for name in content} == {"consul_docker_host", "host_program", "pyinfra_deploy"}
    assert {"consul_docker_host/py.typed", "pyinfra_deploy/py.typed"} < content.keys()


def test_the_wheel_has_the_packages_version_ranges_and_extras(wheel):
    version = current_version(Workspace())
    text = zipfile.Path(wheel, f"consul_docker_host_builder-{version}.dist-info/METADATA").read_text()
    metadata = email.message_from_string(text)
    assert metadata["Version"] == version
    assert metadata.get_all("Provides-Extra") == ["all", "aws", "deploy", "image", "repo", "test", "verify"]
    requirements = [line.partition(";")[0] for line in metadata.get_all("Requires-Dist")]
    assert [line for line in requirements if ">=" not in line] == []


def test_every_module_of_the_builder_loads_from_the_wheel_alone(wheel, tmp_path):
    with zipfile.ZipFile(wheel) as archive:
        archive.extractall(tmp_path)  # noqa: S202 - our own wheel
    assert "consul_docker_host.commands.cdh" in run([sys.executable, "-Bc", IMPORT_ALL], cwd=tmp_path).stdout.split()


def test_the_sdist_has_only_sources_and_builds_the_same_wheel(source, wheel, tmp_path):
    with tarfile.open(build(source, "sdist")) as archive:
        names = {name.partition("/")[2] for name in archive.getnames()}
    assert names == shipped() | {".gitignore", "LICENSE", "PKG-INFO", "README.md", "pyproject.toml"}
    run(["tar", "-xf", archive.name, "--strip-components=1"], cwd=tmp_path)
    assert build(tmp_path, "wheel").read_bytes() == wheel.read_bytes()
