"""Two hosts follow a published repository with apt alone: a good release, a bad one, its withdrawal, the way back."""

import re
import sys
from contextlib import ExitStack

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from tests.install.compose_kit import COPIES, lines_of, load_image, write_files
from tests.repository.client import Client
from tests.repository.site import URL, make_keys
from tests.support import members
from tests.support.containers import application
from tests.support.containers.settled import ready_image
from tests.support.packages import FIRST_STEP, NAME, NEXT

pytestmark = [
    pytest.mark.long,
    pytest.mark.only_on("debian-13"),
    pytest.mark.sequence,
    pytest.mark.timeout(1200),
    pytest.mark.needs("gpg", "gpg-agent", "rsync"),
]
PROGRAM = b"#!/bin/sh\ntrap exit TERM\nhttpd -p 80 -h /www\nsleep 3600 &\nwait\n"
SETTINGS = f"""[repository]
url = "{URL}"
key_file = "archive.asc"
[overlay]
directory = "files"
[[applications]]
name = "shop"
directory = "shop"
data_per_host = true
"""
COMPOSE = """services:
  web:
    image: app
    ports: ["8081:80"]
    labels: {SERVICE_NAME: shop, SERVICE_CHECK_HTTP: %s, SERVICE_CHECK_INTERVAL: 1s}
    volumes: ["./www:/www:ro", "./data:/data"]
"""
GUIDE = (ROOT / "docs/build/publish.md").read_text()
ORDERS = f"{COPIES}/shop/data/orders"


@pytest.fixture(scope="module")
def hosts(lab, upstream, installer):
    image = ready_image(lab, application.engine_image(lab, "docker-upgrades"), "application-upgrades", installer)
    with ExitStack() as stack:
        found = [stack.enter_context(lab.host(image, name=f"host-{n}", resolv_conf=upstream.resolv_conf)) for n in "12"]
        for host in found:
            load_image(host, "app", PROGRAM)
            host.run("rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*")
            host.put(f"/etc/apt/apt.conf.d/60{NAME}", re.search(r"Unattended-Upgrade::.*", GUIDE)[0] + "\n")
        yield found


@pytest.fixture(scope="module")
def cdh(hosts, tmp_path_factory):
    """Give a function that writes files, builds them, runs a task of the repository, and serves the result."""
    project, site, keys = tmp_path_factory.mktemp("project"), tmp_path_factory.mktemp("site"), make_keys()
    write_files(project, {"cdh.toml": SETTINGS, "archive.asc": keys.public("old")})
    program = [sys.executable, "-c", "from consul_docker_host.commands.cdh import main; main()"]
    options = {"cwd": project, "env": {"PYTHONPATH": f"{ROOT}/packaging:{ROOT}"}}

    def call(task, version, check="/", page=""):
        if page:
            write_files(project, {"shop/compose.yaml": COMPOSE % check, "shop/www/index.html": page})
            overlay = ("edited", "deleted", *(("own",) if version != "1.0.0" else ()))
            write_files(project, {f"files/etc/acme/{name}": page for name in overlay})
            run([*program, "build.deb", "--backend=nfpm", "--version", version], **options)
        run([*program, task, "--version", version, "--key", str(keys.archive), "--site", str(site)], **options)
        for host in hosts:
            Client(host).serve(site)

    return call


def upgrade_unattended(host):
    Client(host).apt("update")
    host.run(["unattended-upgrade"], seconds=300)


def assert_serves(host, version, page):
    assert Client(host).version() == version
    host.wait_until(lambda: [each["text"] for each in lines_of(host)] == ["shop: serves"], 60, what="shop serves")
    assert (host.output("curl -sS http://127.0.0.1:8081/"), host.file(ORDERS).text) == (page, host.name)


def test_the_first_release_installs_and_names_the_next_step(hosts, cdh):
    cdh("repo", "1.0.0", page="first")
    # Configuration management has listed the repository here already, with its own path of the key.
    hosts[1].run(f"curl -fsSo /etc/apt/keyrings/own.asc {URL}/{NAME}-archive-keyring.asc")
    hosts[1].put(
        "/etc/apt/sources.list.d/own.list", f"deb [signed-by=/etc/apt/keyrings/own.asc] {URL}/apt stable main\n"
    )
    for host in hosts:
        assert NEXT + FIRST_STEP in host.run(f"curl -fsS {URL}/install.sh | sh", seconds=300).output
        report = host.run([NAME, "check"], check=False, seconds=120).stdout
        assert "broken" not in report, report
    members.form(hosts[:1], hosts[1:])
    for host in hosts:
        host.wait_until(f"docker exec shop-web-1 sh -c 'printf {host.name} >/data/orders'", 60)
        assert_serves(host, "1.0.0", "first")


def test_unattended_upgrades_bring_a_good_release(hosts, cdh):
    cdh("repo", "1.1.0", page="second")
    hosts[0].run("cd /etc/acme && echo mine | tee edited own && rm deleted")
    for host in hosts:
        upgrade_unattended(host)
        assert_serves(host, "1.1.0", "second")
    assert [host.output("cd /etc/acme && grep . * | grep -v dpkg-dist").split() for host in hosts] == [
        ["edited:mine", "own:mine"],
        ["deleted:second", "edited:second", "own:second"],
    ]


def test_a_bad_release_is_reported_withdrawn_and_left(hosts, cdh):
    cdh("repo", "1.2.0", check="/helth", page="third")
    first = Client(hosts[0])
    first.apt("update")
    (line,) = re.findall(r"shop (?:does not serve yet|has not come up).*", first.apt("upgrade").output)
    fault, _, way_back = line.strip().partition("; to go back: ")
    assert "/helth: 404" in fault
    assert hosts[0].run([NAME, "check"], check=False, seconds=120).returncode != 0

    cdh("repo.withdraw", "1.2.0")
    hosts[0].run(f"{way_back} --yes", seconds=300)
    for host in hosts:
        upgrade_unattended(host)
        assert_serves(host, "1.1.0", "second")
