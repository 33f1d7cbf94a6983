"""Rehearse the jobs of the pipelines that `cdh init` writes, for a tag of the manual's shop.

The jobs fetch packages from Debian and Python's index. tests/unit/test_pipelines.py runs the script of the job
`repository`, which is off here.
"""

import re
from xml.etree import ElementTree

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.project.pipelines import SERVERS
from pyinfra_deploy.inventory.content import content_digest
from pyinfra_deploy.remote import script
from tests.support.packages import NAME
from tests.support.pipelines import shop
from tests.support.pipelines.cuts import rehearse
from tests.support.pipelines.fleet import running_fleet
from tests.support.pipelines.github import Workflow
from tests.support.pipelines.gitlab import Pipeline
from tests.support.pipelines.runner import new_runner
from tests.support.pipelines.services import SHARED, running_services
from tests.support.pipelines.systems import jenkins_image
from tests.support.pipelines.toolchains import offer_python_to_uv

pytestmark = [
    pytest.mark.long,
    pytest.mark.only_on("debian-13"),
    pytest.mark.needs("root", "git", "micromamba", "gpg", "gpg-agent"),
    pytest.mark.timeout(3000),
]


@pytest.fixture(scope="module")
def services(engine, tmp_path_factory):
    with running_services(engine, tmp_path_factory.mktemp("rehearsal")) as running:
        yield running


@pytest.fixture(scope="module")
def registry(services):
    return shop.start_registry(services)


@pytest.fixture(scope="module")
def builder(services):
    return services.add_repository("builder", ROOT)


@pytest.fixture(scope="module")
def fleet(lab, upstream, installer, services, registry, tmp_path_factory):
    with running_fleet(lab, upstream, installer, services, tmp_path_factory.mktemp("fleet")) as running:
        yield running


def on_github(services, registry, fleet, path, origin, tag):
    """Run all jobs, and return the directories of the reports and of the published files, as the next two do."""
    login = {
        "vars.REGISTRY": registry.address,
        "vars.REGISTRY_USER": registry.user,
        "secrets.REGISTRY_PASSWORD": registry.password,
        "vars.DEPLOY_INVENTORY": "fleet.py",
        "secrets.DEPLOY_SECRETS": fleet.secrets,
        "secrets.DEPLOY_SSH_KEY": fleet.key,
    }
    workflow = Workflow(services, path, origin, tag=tag, context=login)
    workflow.run_all(without=["repository"])
    return workflow.stored / "reports", workflow.stored / "release"


def on_gitlab(services, registry, fleet, path, origin, tag):
    variables = {"DOCKER_AUTH_CONFIG": registry.docker_config(), "DEPLOY_INVENTORY": "fleet.py"}
    variables |= {"DEPLOY_SECRETS": fleet.secrets, "DEPLOY_SSH_KEY": fleet.key}
    Pipeline(services, path, origin, tag=tag, variables=variables).run_all(without=["repository"])
    return services.folder / "artefacts/package/reports", services.folder / "public/uploads"


def on_jenkins(services, registry, fleet, path, origin, tag):
    """Run all stages on one agent; tests/unit/test_pipelines.py refuses steps of other kinds."""
    text = re.sub(r"(?s)stage\('repository'\).*?(?=stage\()", "", path.read_text())
    variables = dict(re.findall(r"(?m)^ +(\w+) = '(.+)'$", text)) | {"TAG_NAME": tag, "WORKSPACE_TMP": "/tmp/job@tmp"}
    variables |= {"DEPLOY_INVENTORY": "fleet.py", "DEPLOY_SECRETS": fleet.secrets, "DEPLOY_SSH_KEY": "/tmp/key"}
    kept = f"{SHARED}/artefacts/jenkins"
    with new_runner(services, jenkins_image(services.engine), "jenkins") as agent:
        offer_python_to_uv(agent)
        agent.start_docker()
        agent.add_official_debian()
        registry.log_in(agent)
        agent.check_out(origin, tag, depth=0)
        agent.step("umask 077 && printenv KEY >/tmp/key", variables={"KEY": fleet.key})
        for kind, rest in re.findall(r"(?m)^ +(sh|junit|archiveArtifacts)\b(.*)", text):
            (argument,) = re.findall(r"'([^']*)'", rest)
            if kind == "sh":
                rehearse(agent, argument, variables=variables)
            else:
                agent.step(f"mkdir -p {kept} && cp --recursive --parents {argument} {kept}")
        assert agent.step("find secrets -type f") == ""
    return services.folder / "artefacts/jenkins/reports", services.folder / "artefacts/jenkins/dist"


REHEARSALS = {"github": on_github, "gitlab": on_gitlab, "jenkins": on_jenkins}
VERSIONS = {"github": "1.4.0", "gitlab": "1.5.0", "jenkins": "1.6.0"}


@pytest.mark.parametrize("server", SERVERS)
def test_a_tag_of_the_shop_is_tested_published_and_deployed(services, registry, builder, fleet, tmp_path, server):
    tag = f"v{VERSIONS[server]}"
    project = tmp_path / "shop"
    path, origin = shop.add_project(services, registry, project, server=server, builder=builder, fleet=fleet, tag=tag)
    reports, published = REHEARSALS[server](services, registry, fleet, path, origin, tag)
    (report,) = reports.glob("TEST-*.xml")
    cases = ElementTree.parse(report).findall(".//testcase")  # noqa: S314 - the job has just written it
    passed = " ".join(case.get("name") for case in cases if not len(case))
    assert "[db]" in passed
    assert "[shop]" in passed
    package = published / f"{NAME}_{VERSIONS[server]}_all.deb"
    assert f"{package.name}: OK" in run(["sha256sum", "--check", "SHA256SUMS"], cwd=published).stdout
    for host in fleet.hosts:
        assert host.output(script.command("content.sh", NAME)) == f"deb {content_digest(package, 'deb')}"
    assert fleet.hosts[0].output("curl -sS --data teapot http://shop.service.consul:8000/orders").isdecimal()
