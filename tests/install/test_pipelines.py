"""Rehearse every job of the pipelines that `cdh init` writes, for a tag of the manual's shop.

The jobs fetch packages from Debian and Python's index.
"""

import re
from xml.etree import ElementTree

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.project.pipelines import SERVERS
from tests.support.pipelines import shop
from tests.support.pipelines.cuts import rehearse
from tests.support.pipelines.github import Workflow
from tests.support.pipelines.gitlab import Pipeline
from tests.support.pipelines.runner import new_runner
from tests.support.pipelines.services import SHARED, running_services
from tests.support.pipelines.systems import jenkins_image

pytestmark = [pytest.mark.long, pytest.mark.needs("root", "git", "gpg", "gpg-agent"), pytest.mark.timeout(3000)]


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


def on_github(services, registry, path, origin):
    """Run all jobs, and return the directories of the reports and of the published files, as the next two do."""
    login = {
        "vars.REGISTRY": registry.address,
        "vars.REGISTRY_USER": registry.user,
        "secrets.REGISTRY_PASSWORD": registry.password,
    }
    workflow = Workflow(services, path, origin, tag=shop.TAG, context=login)
    workflow.run_all()
    return workflow.stored / "reports", workflow.stored / "release"


def on_gitlab(services, registry, path, origin):
    login = {"DOCKER_AUTH_CONFIG": registry.docker_config()}
    Pipeline(services, path, origin, tag=shop.TAG, variables=login).run_all()
    return services.folder / "artefacts/package/reports", services.folder / "public/uploads"


def on_jenkins(services, registry, path, origin):
    """Run all stages on one agent; tests/unit/test_pipelines.py refuses steps of other kinds."""
    text = path.read_text()
    variables = dict(re.findall(r"(?m)^ +(\w+) = '(.+)'$", text)) | {"TAG_NAME": shop.TAG}
    kept = f"{SHARED}/artefacts/jenkins"
    with new_runner(services, jenkins_image(services.engine), "jenkins") as agent:
        agent.start_docker()
        agent.add_official_debian()
        registry.log_in(agent)
        agent.check_out(origin, shop.TAG, depth=0)
        for kind, rest in re.findall(r"(?m)^ +(sh|junit|archiveArtifacts)\b(.*)", text):
            (argument,) = re.findall(r"'([^']*)'", rest)
            if kind == "sh":
                rehearse(agent, argument, variables=variables)
            else:
                agent.step(f"mkdir -p {kept} && cp --recursive --parents {argument} {kept}")
    return services.folder / "artefacts/jenkins/reports", services.folder / "artefacts/jenkins/dist"


REHEARSALS = {"github": on_github, "gitlab": on_gitlab, "jenkins": on_jenkins}


@pytest.mark.parametrize("server", SERVERS)
def test_a_tag_of_the_shop_is_tested_and_published(services, registry, builder, tmp_path, server):
    path, origin = shop.add_project(services, registry, tmp_path / "shop", server=server, builder=builder)
    reports, published = REHEARSALS[server](services, registry, path, origin)
    (report,) = reports.glob("TEST-*.xml")
    cases = ElementTree.parse(report).findall(".//testcase")  # noqa: S314 - the job has just written it
    passed = " ".join(case.get("name") for case in cases if not len(case))
    assert "[db]" in passed
    assert "[shop]" in passed
    assert "consul-docker-host_1.4.0_all.deb: OK" in run(["sha256sum", "--check", "SHA256SUMS"], cwd=published).stdout
