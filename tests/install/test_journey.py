"""The builder is installed outside the checkout, and does what docs/build/package.md says.

The installers fetch the builder's dependencies from Python's index.
"""

import os
import re
import shutil
import sys
import tomllib
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

import pytest

from consul_docker_host.core.checkout import project_files
from consul_docker_host.core.programs import python_program
from consul_docker_host.core.run import program_path, run
from consul_docker_host.core.workspace import ROOT, file_digest
from consul_docker_host.testbed.consul_binary import VERSIONS, cached_releases, consul_binary
from tests.support.documented import block_with, pipeline_commands, shell_blocks
from tests.support.release_site import serving

pytestmark = [pytest.mark.sequence, pytest.mark.timeout(1800)]

PAGE = ROOT / "docs/build/package.md"
GIT = ["git", "-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgSign=false"]
# The same owner of files, without root's privileges.
UNPRIVILEGED = ["unshare", "--map-user=1000", "--map-group=1000"] if os.getuid() == 0 else []


@dataclass(frozen=True)
class User:
    """A shell in an empty project."""

    project: Path
    variables: dict

    def types(self, commands, *, check=True, before=()):
        """Run commands, and stop at the first that fails."""
        argv = [*before, "sh", "-ec", commands]
        return run(argv, cwd=self.project, env=self.variables, check=check, timeout=1500)


def user_in(folder, **variables):
    (folder / "my hosts").mkdir()
    passed = {name: value for name, value in os.environ.items() if name.startswith(("PIP_", "UV_", "DOCKER_"))}
    # uv does not read the settings of pip, which lead to this machine's index.
    listed = run([sys.executable, "-m", "pip", "config", "list"], env=passed).stdout
    found = re.search(r"\.index-url='(.*)'", listed)
    index = {"UV_SYSTEM_CERTS": "1"} | ({"UV_DEFAULT_INDEX": found[1]} if found else {})
    (folder / "tools").mkdir()
    (folder / "tools/uv").symlink_to(python_program("uv"))
    (folder / "tools/python3.15").symlink_to(os.path.realpath(sys.executable))
    tools = {"UV_TOOL_DIR": str(folder / "installed"), "UV_TOOL_BIN_DIR": str(folder / "bin")}
    own = {
        "PATH": f"{folder / 'bin'}:{folder / 'tools'}:{program_path()}",
        "UV_PYTHON": os.path.realpath(sys.executable),
    }
    return User(folder / "my hosts", index | passed | tools | own | variables)


def digests(folder):
    return {str(path.relative_to(folder)): file_digest(path) for path in folder.rglob("*") if path.is_file()}


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    """Give a git repository with the checkout's files as they are now."""
    folder = tmp_path_factory.mktemp("source")
    for name in project_files(ROOT):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, folder / name)
    for words in (["init"], ["add", "--all"], ["commit", "--message=all"]):
        run([*GIT, *words], cwd=folder)
    return folder


@pytest.fixture(scope="module")
def no_releases(tmp_path_factory):
    """Give the variables of a user who gets nothing from HashiCorp, and has the Consul from source in the cache."""
    consul_binary(VERSIONS[0])
    with serving(tmp_path_factory.mktemp("site")) as variables:
        yield variables


@pytest.fixture(scope="module")
def by_git(tmp_path_factory, source, no_releases):
    """Give the reader of the page, who has run its first block."""
    user = user_in(tmp_path_factory.mktemp("git"), url=source.as_uri(), **no_releases)
    user.types(shell_blocks(PAGE)[0])
    return user


@pytest.fixture(scope="module")
def by_wheel(tmp_path_factory, source, no_releases):
    """Give a user for whom pip has installed the wheel, into an environment that cannot be written."""
    folder = tmp_path_factory.mktemp("wheel")
    user = user_in(folder, source=str(source), **no_releases)
    user.types('uv build --quiet --out-dir ../made "$source"')
    user.types('"$UV_PYTHON" -m venv "../an env" && "../an env/bin/pip" install --quiet ../made/*.whl')
    (folder / "bin").symlink_to("an env/bin")
    user.types('chmod -R a-w "../an env"')
    yield user
    user.types('chmod -R u+w "../an env"')


@pytest.mark.parametrize("backend", ["nfpm", pytest.param("fpm", marks=[pytest.mark.needs("fpm"), pytest.mark.long])])
def test_without_root_a_new_project_builds_the_checkouts_packages(by_wheel, source, backend):
    by_wheel.types(f"cdh init && cdh build --backend {backend}", before=UNPRIVILEGED)
    consul = tomllib.loads((by_wheel.project / "cdh.toml").read_text())["consul"]
    of_init = [word for key in ("version", "image") for word in ("--set", f"consul.{key}={consul[key]}")]
    run([sys.executable, "tasks.py", "build", "--backend", backend, *of_init], cwd=source)
    ours, theirs = digests(source / "dist"), digests(by_wheel.project / "dist")
    packages = [name for name in ours if name.endswith((".deb", ".rpm"))]
    assert (len(packages), set(theirs)) == (2, set(ours))
    assert [theirs[name] for name in packages] == [ours[name] for name in packages]


def test_the_pipeline_of_init_builds_and_tests_the_version_of_a_tag(by_wheel):
    (data,) = by_wheel.project.parent.glob("an env/lib/*/site-packages/consul_docker_host/data")
    before = digests(data)
    commands = pipeline_commands(by_wheel.project / ".github/workflows/cdh.yml")
    # --strict would refuse the Consul that the tests have.
    commands = [command.replace(" --strict", "") for command in commands]
    *_, tested, advice = by_wheel.types("\n".join(["VERSION=v1.4.0", *commands])).stdout.splitlines()
    # A run of the suites with another Consul may have left the project's series in the cache.
    cached = cached_releases("2.1")
    assert tested == "tested with Consul " + (cached[0] if cached else f"{VERSIONS[0]}, not 2.1 of consul.version")
    assert advice == "next: to write the inventory of your hosts, run: cdh deploy.init"
    assert [path.name for path in by_wheel.project.glob("dist/*.deb")] == ["consul-docker-host_1.4.0_all.deb"]
    (report,) = by_wheel.project.glob("reports/TEST-*.xml")
    cases = ElementTree.parse(report).findall(".//testcase")  # noqa: S314 - pytest has just written it
    assert len([case for case in cases if not len(case)]) >= 5
    assert digests(data) == before, "root can write there"


def test_the_three_commands_of_the_page_leave_git_clean(by_git):
    by_git.types(f"git init --quiet\n{block_with(PAGE, 'cdh init')}")
    untracked = by_git.types("git ls-files --others --exclude-standard").stdout.split()
    made = [".github/workflows/cdh.yml", ".gitignore", "cdh.schema.json", "cdh.toml", "files/README.md", "tasks.py"]
    assert untracked == made


def test_the_own_package_of_the_page_has_its_name_file_and_dependency(by_git):
    by_git.types(block_with(PAGE, "acme-docker-host"))
    package = "dist/acme-docker-host_1.0.0_all.deb"
    assert [str(path.relative_to(by_git.project)) for path in by_git.project.glob("dist/*.deb")] == [package]
    assert "jq" in by_git.types(f"dpkg-deb --field {package} Depends").stdout.strip().split(", ")
    unpacked = by_git.types(f"dpkg-deb --fsys-tarfile {package} | tar -xO ./etc/acme/site.conf")
    assert unpacked.stdout == "datacenter=eu-1\n"


def test_plain_invoke_has_the_tasks_and_the_pages_own(by_git):
    (example,) = re.findall(r"^```python\n(.*?)^```", PAGE.read_text(), re.MULTILINE | re.DOTALL)
    (by_git.project / "tasks.py").write_text(example)
    by_git.types("invoke sites")
    assert sorted(path.parent.name for path in by_git.project.glob("dist/*/*.deb")) == ["eu-1", "us-1"]


def test_invoke_test_reports_to_a_pipeline(by_git):
    *_, command = block_with(ROOT / "docs/build/pipeline.md", "invoke test").splitlines()
    # --strict would refuse the Consul that the tests have.
    by_git.types(command.replace(" --strict", ""))
    assert [path.name for path in by_git.project.glob("reports/*.xml")] == ["TEST-debian-13.xml"]


@pytest.mark.needs("gpg", "rsync")
def test_the_printed_command_adds_an_extra_and_a_pipeline_publishes_two_versions(by_git):
    refused = by_git.types("cdh repo.key --folder ../key", check=False)
    (line,) = refused.output.splitlines()
    by_git.types(line.partition("Run: ")[2])
    by_git.types("cdh repo.key --folder ../key && cp ../key/*.asc archive.asc && mkdir ../site")
    with (by_git.project / "cdh.toml").open("a") as settings:
        settings.write('[repository]\nkey_file = "archive.asc"\n')
    publish = block_with(ROOT / "docs/build/publish.md", "cdh repo")
    for version in ("1.0.0", "1.0.1"):
        by_git.types(f"site=../site key=../key\nrm -r dist\ncdh build --version {version}\n{publish}")
    published = sorted(path.name for path in by_git.project.parent.glob("site/apt/**/acme-docker-host_*.deb"))
    assert published == ["acme-docker-host_1.0.0_all.deb", "acme-docker-host_1.0.1_all.deb"]


def test_the_journey_has_every_block_of_the_page():
    assert [block.split()[:2] for block in shell_blocks(PAGE)] == [
        ["uv", "tool"],
        ["cdh", "init"],
        ["cat", ">cdh.toml"],
    ]
