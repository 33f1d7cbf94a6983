"""What runs on a host works with Python 3.9, as Enterprise Linux 9 and Amazon Linux 2023 have it, and with 3.15."""

import json
import re

import pytest

from consul_docker_host.core.workspace import ROOT
from pyinfra_deploy.remote import script
from tests.install import compose_kit
from tests.support.containers.application import PROGRAM
from tests.support.observing import agent_value, reading_applications
from tests.support.packages import DIG, NAME
from tests.support.programs import pythons

pytestmark = [pytest.mark.only_on("debian-13"), pytest.mark.sequence, pytest.mark.needs("micromamba")]
COMPOSE = """services:
  web:
    image: app
    ports: ["80"]
    environment: {{SERVICE_NAME: shop, VERSION: "{}"}}
"""
PROVISION = ROOT / "packaging/images/packer/provision.sh"
IMPORT_ALL = f"""
import importlib, pkgutil, sys
sys.path.insert(0, "/usr/lib/{NAME}")
import host_program
names = [each.name for each in pkgutil.walk_packages(host_program.__path__, "host_program.")]
print(len([importlib.import_module(name) for name in names]))
"""


@pytest.fixture(scope="module", params=[pythons.OLDEST, pythons.NEWEST])
def sites(request, lab, upstream, installer, tmp_path_factory):
    """Give a server and a client with the package and an application, before `init`."""
    project = tmp_path_factory.mktemp("project")
    with (
        compose_kit.host_with_docker(lab, upstream, installer, "server", PROGRAM) as server,
        compose_kit.host_with_docker(lab, upstream, installer, "client", PROGRAM) as client,
    ):
        compose_kit.write_files(project, {"shop/compose.yaml": COMPOSE.format(1)})
        package = compose_kit.build(project, "1.0.0", ["shop"])
        for host in (server, client):
            pythons.replace_python3(host, request.param)
            host.put(f"/etc/default/{NAME}", "DRAIN_SECONDS=1\n")
            assert "Traceback" not in compose_kit.install(host, package)
        yield compose_kit.Site(server, project), compose_kit.Site(client, project)


def test_every_module_can_be_imported(sites):
    assert int(sites[0].host.output(["python3", "-Werror", "-ISBc", IMPORT_ALL])) > 100


def test_every_script_of_the_images_can_be_imported(sites):
    scripts = sorted((ROOT / "packaging/images").rglob("*.py"))
    sites[0].host.run("mkdir /root/scripts")
    for path in scripts:
        sites[0].host.put(f"/root/scripts/{path.name}", path.read_text())
    program = f"import sys; sys.path.insert(0, '/root/scripts'); import {', '.join(path.stem for path in scripts)}"
    assert sites[0].host.run(["python3", "-Werror", "-ISBc", program]).output == ""


def test_init_and_join_make_a_cluster_that_resolves_the_application(sites):
    server, client = (site.host for site in sites)
    server.run([NAME, "init"], seconds=120)
    client.put("/root/token", server.output([NAME, "token"]), mode=0o600)
    client.run([NAME, "join", "/root/token"], seconds=120)
    for host in (server, client):
        host.wait_until(f"{DIG} shop.service.consul | grep -Fx {client.address()}", 60)
        host.wait_until(f"{NAME} check", 60)


def test_the_scripts_of_the_deploy_answer(sites):
    def answer(command, stdin=""):
        return sites[0].host.output(f"echo '{stdin}' | {command}", seconds=120)

    assert json.loads(answer(reading_applications()))["started"] == ["shop"]
    # Lines of progress may precede the report.
    printed = answer(script.command("healthy.py", "60", "[]", "[]"))
    assert json.loads(printed[re.search(r"(?m)^\{", printed).start() :])["ok"]
    logins = json.dumps({"registry.example": {"auth": "YTpi"}})
    assert answer(script.command("logins.py", "compare"), logins).split() == ["asked", "registry.example"]
    assert json.loads(answer(script.command("pull.py", "10"), "{}")) == []
    assert agent_value(answer, "api", "status/peers") == [f"{sites[0].host.address()}:8300"]


def test_the_python_inside_packer_s_script_accepts_a_healthy_host(sites):
    (line,) = re.findall(rf"{NAME} check --json \| python3 -c '[^']+'", PROVISION.read_text())
    sites[0].host.wait_until(line, 60)


def test_an_update_replaces_the_container(sites):
    sites[1].install("2.0.0", {"shop/compose.yaml": COMPOSE.format(2)}, ["shop"])
    sites[1].wait_for("ok", "serves")
    (container,) = json.loads(sites[1].host.output("docker inspect shop-web-1"))
    assert "VERSION=2" in container["Config"]["Env"]


@pytest.mark.parametrize("command", ["status", "services", "plan", "config", "backup", "rotate"])
def test_a_command_succeeds(sites, command):
    assert sites[0].host.run([NAME, command], seconds=120).output


def test_no_unit_has_failed_or_logged_a_traceback(sites):
    for site in sites:
        assert site.host.failed_units() == ""
        assert "Traceback" not in site.host.output("journalctl --no-pager")
