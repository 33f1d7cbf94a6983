"""The deploy in a user's project, by the real pyinfra on its fake hosts: from an installation, and from a checkout."""

import json
import re
import shlex
import shutil
import sys

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from tests.support import fake_hosts
from tests.unit.pyinfra_deploy.ssh.test_session import small_deb

pytestmark = pytest.mark.slow

GUIDE = (ROOT / "docs/deploy/fleet.md").read_text().partition("## In your own pyinfra project")[2]
INVENTORY = """
import fake_hosts
data = {"fake_delay": 0, "fake_delay_jitter": 0, "fake_responses": {"read_installed": "deb"}, "cdh_consul": "none"}
clients = [("@fake/a", data)]
"""
FUNCTION = "pyinfra_deploy.host.consul_docker_host"
TASK = "from consul_docker_host.commands.deploy import deploy; deploy(inventory='fleet.py', dry=True, json=True)"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    """Give a directory with the three packages, laid out as in the wheel."""
    directory = tmp_path_factory.mktemp("site packages")
    ignore = shutil.ignore_patterns("__pycache__", "consul_docker_host")
    for name in ("host_program", "pyinfra_deploy"):
        shutil.copytree(ROOT / name, directory / name, ignore=ignore)
    shutil.copytree(ROOT / "packaging/consul_docker_host", directory / "consul_docker_host", ignore=ignore)
    for name in ("files", "packaging"):
        shutil.copytree(ROOT / name, directory / "consul_docker_host/data" / name, ignore=ignore)
    return directory


@pytest.fixture
def project(tmp_path):
    directory = tmp_path / "my project"
    (directory / "dist").mkdir(parents=True)
    (directory / "dist/acme_1.0_all.deb").write_bytes(small_deb())
    (directory / "cdh.toml").write_bytes(b'\xef\xbb\xbf[package]\r\nname = "acme"\r\n')
    (directory / "fleet.py").write_text(INVENTORY)
    shutil.copy(fake_hosts.__file__, directory)
    (directory / "deploy.py").write_text(re.findall(r"```python\n(.*?)```", GUIDE, re.DOTALL)[0])
    return directory


def python(directory, path, *arguments):
    environment = {**Workspace().bytecode, "PYTHONPATH": str(path)}
    return run([sys.executable, "-P", *arguments], cwd=directory, env=environment, check=False)


def changes(done):
    assert done.returncode == 0, done.output
    return [each["name"].rpartition("| ")[2] for each in json.loads(done.stdout)["plan"] if each["hosts_with_change"]]


def test_the_guide_s_commands_plan_the_project_s_package(site, project):
    commands = [shlex.split(line, comments=True) for line in GUIDE.splitlines() if line.startswith("pyinfra fleet")]
    own, function = (changes(python(project, site, "-m", *words, "--json")) for words in commands)
    assert own[:2] == ["Install the package", "Set what differs between hosts"]
    assert function[:2] == ["Install the package", "Apply the settings"]


@pytest.mark.parametrize(("path", "deploy"), [(ROOT, "deploy.py"), ("", str(ROOT / "pyinfra_deploy/deploy.py"))])
def test_a_checkout_needs_no_installation(project, path, deploy):
    done = python(project, path, "-m", "pyinfra", "fleet.py", deploy, "--dry", "--json")
    assert "Install the package" in changes(done)


def test_misspelt_keys_are_refused_wherever_they_are_given(site, project):
    (project / "fleet.py").write_text(INVENTORY + 'data["cdh_gosip_key"] = "k"\n')
    (project / "group_data").mkdir()
    (project / "group_data/all.py").write_text('cdh_jion = ["a"]\n')
    done = python(project, site, "-m", "pyinfra", "-y", "--data", "cdh_rol=server", "fleet.py", FUNCTION, "acl=deny")
    assert done.returncode == 1
    meant = {"cdh_gosip_key": "cdh_gossip_key", "cdh_jion": "cdh_join", "cdh_rol": "cdh_role", "acl": "cdh_acl"}
    for wrong, right in meant.items():
        assert f"@fake/a: {wrong}: unknown key; did you mean {right}?" in done.stderr
    assert "Traceback" not in done.output
    assert "Starting operation" not in done.output


def test_the_task_follows_the_project_whatever_else_it_contains(site, project):
    for name in ("tasks.py", "secrets.py", "packaging/__init__.py", "files/__init__.py", "pyinfra/__init__.py"):
        (project / name).parent.mkdir(exist_ok=True)
        (project / name).write_text("raise SystemExit('imported')\n")
    (project / "my_hosts.py").write_text(INVENTORY)
    (project / "fleet.py").write_text("from my_hosts import clients\n")
    (project / "build").mkdir()
    (project / "build/compiled").symlink_to(Workspace().bytecode["PYTHONPYCACHEPREFIX"])
    done = python(project, site, "-c", TASK)
    assert done.returncode == 0, done.output
    assert json.loads(done.stdout)["hosts"][0]["differences"] == ["package: not installed -> 1.0"]
    (project / "dist/acme_1.0_all.deb").unlink()
    assert "cdh_packages: dist contains no package; cdh build makes them" in python(project, site, "-c", TASK).stderr
