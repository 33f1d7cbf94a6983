"""Scenario: with the manual's recipe, the deploy job of each pipeline logs in through a jump host from an empty home.

The commands come from the page and from the pipelines' files. The deploy is a dry run.
"""

import json
import re
import shutil
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest
import yaml

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.speed import scaled
from tests.deploy.sshd import deploy_data, removing_hosts, sshd_image, start_sshd
from tests.support.documented import block_with, replaced

pytestmark = [pytest.mark.long, pytest.mark.needs("openssh-client")]

PAGE = ROOT / "docs/build/pipeline.md"
PIPELINES = ROOT / "docs/pipelines"
MAIN = "from consul_docker_host.commands.cdh import main; main()"
CDH = f"PYTHONPATH={ROOT}/packaging:{ROOT} {sys.executable} -c '{MAIN}'"
JUMP_HOST = """
useradd --create-home --password '*' ops
install -D -o ops /root/key.pub /home/ops/.ssh/authorized_keys
rm /root/.ssh/authorized_keys
"""
# ssh-keygen finds the operator's file by passwd, and not by HOME.
OPERATOR = 'ssh-keygen() { command ssh-keygen -f ../own_hosts "$@"; }\n'


def job_of(pipeline):
    text = (PIPELINES / pipeline).read_text()
    if pipeline == "Jenkinsfile":
        return re.search(r"sh '(.*cdh deploy.*)'", text)[1]
    if pipeline == "github.yml":
        return yaml.safe_load(text)["jobs"]["deploy"]["steps"][-1]["run"]
    return "\n".join(yaml.safe_load(text)["deploy"]["script"])


@dataclass
class Project:
    """A project's directory, and the addresses of its jump host and of the host behind that."""

    path: Path
    jump: str
    host: str

    def type(self, commands):
        """Run commands as the operator, who has logged in to both hosts before."""
        names = {"jump.example.com": self.jump, "JUMP_HOST": self.jump, "HOST": self.host}
        script = replaced(commands, {"10.0.0.1 10.0.0.2 10.0.0.3": self.host, **names})
        run(["bash", "-ec", OPERATOR + script], cwd=self.path)

    def deploy(self, pipeline="github.yml"):
        """Run a pipeline's job, and return the host's part of the report."""
        key = self.path.parent / "deploy-key"
        variables = {
            "HOME": str(self.path.parent / "home"),
            "PATH": f"{self.path}/.venv/bin:/usr/bin:/bin",
            "DEPLOY_INVENTORY": "fleet.py",
            "DEPLOY_SSH_KEY": str(key) if pipeline == "Jenkinsfile" else key.read_text(),
        }
        done = run(["bash", "-ec", job_of(pipeline)], cwd=self.path, env=variables, check=False, timeout=scaled(120))
        report = (self.path / "report.json").read_text()
        assert '"host"' in report, report + done.output
        return json.loads(report)["hosts"][0]


@pytest.fixture(scope="module")
def operator(tmp_path_factory):
    """Give a directory in which the operator has created the pipeline's key."""
    directory = tmp_path_factory.mktemp("operator")
    run(["sh", "-ec", block_with(PAGE, "ssh-keygen -t")], cwd=directory)
    return directory


@pytest.fixture(scope="module")
def host_keys(lab, operator):
    """Give the keys of the jump host and of a host that accepts logins only from there, by their addresses."""
    key = (operator / "secrets/deploy-key.pub").read_text()
    image = sshd_image(lab.client)
    with removing_hosts(lab):
        jump = start_sshd(lab, image, key, JUMP_HOST)
        host = start_sshd(lab, image, f'from="{jump.address()}" {key}')
        yield {each.address(): each.output("cat /etc/ssh/ssh_host_ed25519_key.pub") for each in (jump, host)}


@pytest.fixture
def project(operator, host_keys, tmp_path):
    project = Project(tmp_path / "project", *host_keys)
    (tmp_path / "home").mkdir()
    (tmp_path / "own_hosts").write_text("".join(f"{address} {key}\n" for address, key in host_keys.items()))
    shutil.copy(operator / "secrets/deploy-key", tmp_path)
    cdh = project.path / ".venv/bin/cdh"
    cdh.parent.mkdir(parents=True)
    cdh.write_text(f'#!/bin/sh\n{CDH} "$@" --dry --json >report.json\n')
    cdh.chmod(0o755)
    added = dict(re.findall(r'Add `"(\w+)": "(\w+)"` to `SHARED`', PAGE.read_text()))
    shared = {**deploy_data(tmp_path), "ssh_user": "root", **added}
    (project.path / "fleet.py").write_text(f"hosts = ([{project.host!r}], {shared!r})\n")
    project.type(block_with(PAGE, "for host in"))
    project.type(block_with(PAGE, "ProxyJump"))
    return project


@pytest.mark.parametrize("pipeline", ["github.yml", "gitlab-ci.yml", "Jenkinsfile"])
def test_the_job_reaches_a_host_behind_a_jump_host(project, pipeline):
    result = project.deploy(pipeline)
    assert result["state"] == "planned", result["reason"]


@pytest.mark.parametrize("checking", ["ask", "yes"])
def test_the_remedy_for_an_unknown_key_of_the_jump_host_helps(project, checking):
    project.type(block_with(PAGE, "for host in"))
    project.type(f"sed -i 's/UserKnownHostsFile.*/StrictHostKeyChecking {checking}/' ssh_config")

    remedy = project.deploy()["remedy"]

    command, line = re.search(r'also run (.*?), and begin .* with "(.*?)"', remedy).groups()
    project.type(f"{command}; sed -i '1i {line}' ssh_config")
    assert project.deploy()["state"] == "planned"


def test_the_remedy_for_an_unknown_key_behind_the_jump_host_helps(project):
    project.type("ssh-keygen -F JUMP_HOST >known_hosts")

    result = project.deploy()

    assert f"unknown host key of {project.host} " in result["reason"]
    project.type(re.search("also run (.*?);", result["remedy"])[1])
    assert project.deploy()["state"] == "planned"
