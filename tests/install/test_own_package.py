"""`cdh test` passes a user's package that keeps the promises of its settings, and fails one that does not."""

import contextlib
import json
import re
import select
import socket
import xml.etree.ElementTree as ET
import zipfile
from dataclasses import replace

import pytest

from consul_docker_host.acceptance.consul import Consul
from consul_docker_host.acceptance.runner import engine as own_engine
from consul_docker_host.acceptance.runner import run_checks
from consul_docker_host.commands.acceptance import build_subjects, run_acceptance
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.invocation import Invocation, started_as
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.project.start import start_project
from consul_docker_host.settings.sources import Given, project_file
from consul_docker_host.testbed.consul_binary import VARIABLE, VERSION, consul_binary
from consul_docker_host.testbed.images import execute, temporary_container
from host_program.consul import releases
from tests.install.own_kit import IMAGE, SERVE, application, save_image, unbroken, write

pytestmark = [pytest.mark.long, pytest.mark.timeout(1500)]

DRILLS = [f"test_drill_{name}" for name in ("reboot", "outage", "rotation", "restore")]
OWN_TESTS = """
def test_helpers(host, server, client, site):
    assert host is server
    assert client.resolve("consul.service.consul") == [server.address()] != [client.address()]
    # The node of the temporary agent of `join` goes within half a minute.
    client.wait_until(lambda: len(client.api("/v1/catalog/nodes")) == 2, 60)
    host.put("/tmp/new/file", site, mode=0o600)
    assert (host.file("/tmp/new/file").text, host.file("/tmp/new/file").mode) == ("mine", "0600")
    assert host.resolve("consul.service.consul") == [host.address()]
    assert "172.17.0.2" in host.in_container("ip -4 address").stdout
    assert host.api("/v1/agent/self")["Config"]["Datacenter"] == host.settings["consul"]["datacenter"]

def test_wrong(host):
    host.run("test -e /etc/missing")
"""
CONFTEST = """
import pytest

@pytest.fixture
def site():
    return "mine"

def pytest_collection_modifyitems(items):
    items[:] = [item for item in items if item.name in ("test_helpers", "test_wrong")]
"""
SECURED = """
[package]
name = "acme-host"
depends = ["tree"]
[overlay]
directory = "files"
[link]
interface = "site0"
address = "169.254.77.7"
[consul]
datacenter = "site-1"
domain = "corp"
alt_domain = "corp.example"
retry_join = ["@ADDRESS@:@PORT@"]
access = "read"
acl = "deny"
gossip_key_file = "/etc/acme/gossip.key"
ca_file = "/etc/acme/tls/ca.pem"
cert_file = "/etc/acme/tls/cert.pem"
key_file = "/etc/acme/tls/key.pem"
agent_token_file = "/etc/acme/agent.token"
[consul.ports]
http = 18600
dns = 18500
serf_lan = 18301
server = 18300
[consul.extra]
telemetry = { statsd_address = "@ADDRESS@:@PORT@" }
[dns]
upstreams = ["@ADDRESS@#@PORT@"]
[[services]]
name = "absent"
port = 6379
checks = [{ tcp = "@ADDRESS@:@PORT@", interval = "1s", timeout = "1s" }]
[[services]]
name = "present"
port = 18600
address = "192.0.2.7"
checks = [{ tcp = "169.254.77.7:53", interval = "1s" }]
"""
LEVELS = {
    "dns": '[consul]\naccess = "dns"\nrun = "container"\nacl = "allow"\nbind_addr = "10.9.8.7"\n'
    '[docker]\ndns = "daemon"\n[registrator]\nengine = "image"\n',
    "full": '[consul]\naccess = "full"\nnode_name = "fixed"\n[backup]\ndirectory = "/a"\ncommand = "false"\n'
    "[guard]\nenabled = false\n[environment]\nenabled = false\n[registrator]\nenabled = false\n",
    "read": '[consul]\naccess = "read"\nrun = "container"\njoin_token_command = "false"\nbind_addr = "10.9.0.0/16"\n',
}


@pytest.fixture
def project(tmp_path, monkeypatch, engine):
    folder = tmp_path / "my project"
    folder.mkdir()
    (folder / "cdh.toml").touch()
    monkeypatch.chdir(folder)
    monkeypatch.setenv(VARIABLE, VERSION)
    with started_as(Invocation(command="cdh", project=folder)):
        yield folder


def cdh_test(distribution, **options):
    run_acceptance(settings=Given(found=project_file()), distro=distribution.name, junit="reports", **options)


def subject_of(distribution, *pairs):
    (subject,) = build_subjects(Workspace(), Given(found=project_file(), pairs=pairs), [distribution])
    return subject


def outcomes(project, distribution):
    cases = ET.parse(project / "reports" / f"TEST-{distribution.name}.xml").iter("testcase")  # noqa: S314
    tags = {"failure", "error", "skipped"}
    return {case.get("name"): next((part.tag for part in case if part.tag in tags), "passed") for case in cases}


@pytest.mark.runs_on("debian-13", "rpm-12")
def test_the_defaults_pass_with_an_upgrade_and_own_tests_have_the_host(project, distribution):
    earlier = subject_of(distribution, "package.version=0.1.9").package
    (project / "tests").mkdir()
    (project / "tests" / "test_site.py").write_text(OWN_TESTS)
    (project / "conftest.py").write_text(CONFTEST)
    (project / "pytest.ini").write_text("[pytest]\naddopts = -k 'helpers or wrong'\n")
    with pytest.raises(BuildError, match=f"the package failed on {distribution.name}"):
        cdh_test(distribution, upgrade_from=str(earlier))
    found = outcomes(project, distribution)
    assert {name: outcome for name, outcome in found.items() if outcome != "passed"} == {
        "test_wrong": "failure",
        "test_dependencies_are_installed": "skipped",
        "test_service_resolves[none]": "skipped",
        **({"test_container_is_registered": "skipped"} if distribution.family == "rpm" else {}),
    }
    assert {"test_helpers", "test_container_access[take-snapshot-refused]", "test_upgrade"} <= found.keys()
    assert list(found).index("test_helpers") < list(found).index("test_removal")


@pytest.mark.family("deb")
@pytest.mark.runs_on("debian-13")
def test_the_examples_of_a_new_project_pass_with_the_drills(project, distribution, engine, capfd):
    (project / "cdh.toml").unlink()
    start_project(Workspace(), pipeline="none")
    written, readme = ((project / name).read_text() for name in ("cdh.toml", "files/README.md"))
    settings = re.sub(r"(?m)^# (?=\w+ = |\[)", "", written).replace('"2.1"', f'"{VERSION}"')
    if not releases.has(VERSION, releases.SERVICES_TOKEN):
        # Without that key, Consul registers the example's service only if containers may do so too.
        settings = settings.replace("[consul]\n", '[consul]\naccess = "open"\n')
    (replaced,) = re.findall(r"`(replace = .*?)`", readme)
    (project / "cdh.toml").write_text(settings.replace("[overlay]\n", f"[overlay]\n{replaced}\n"))
    for path in (re.findall(r"`(etc/\S+?)`", readme)[0], "etc/motd"):
        (project / "files" / path).parent.mkdir(parents=True, exist_ok=True)
        (project / "files" / path).write_text("ours\n")
    (project / "images").mkdir()
    save_image(engine, project / "images" / "shop.tar")
    write(project, {"shop/compose.yaml": application("shop")["shop/compose.yaml"], "hardening.sh": "#!/bin/sh\n"})
    cdh_test(distribution, drills=True)
    found, said = outcomes(project, distribution), unbroken(capfd.readouterr().out)
    assert list(found)[-6:-1] == [*DRILLS, "test_removal"]
    assert {found[name] for name in ("test_files_are_installed", *DRILLS)} == {"passed"}
    assert re.findall(r"note: (test_drill_\w+): passed", said) == DRILLS
    if distribution.name == "debian-13":
        assert found["test_application_is_reached[shop]"] == "passed"


@pytest.mark.runs_on("debian-13", "rpm-12")
def test_applications_pass_and_what_is_left_out_is_named(project, distribution, engine, capfd):
    save_image(engine, project / "shop.tar")
    variables = {"GIVEN": "${GIVEN}", "SECRET": "${SECRET}", "SERVICE_81_IGNORE": "1"}
    command = f"""test "$$GIVEN" = 'a $$b "c"' && test -n "$$SECRET" && httpd -p 81 && {SERVE}"""
    shop = application("shop", command, archive="", ports=["80", "81", "82"], environment=variables)
    web = json.loads(shop["shop/compose.yaml"])["services"]["web"]
    # Nothing listens at port 82, and the job takes longer than a container may take to start.
    web["labels"]["SERVICE_82_IGNORE"] = "1"
    web["depends_on"] = {"migrate": {"condition": "service_completed_successfully"}}
    migrate = {"image": web["image"], "command": ["sleep", "100"]}
    shop["shop/compose.yaml"] = json.dumps({"services": {"web": web, "migrate": migrate}}, indent=1)
    write(
        project,
        {"cdh.toml": """[docker]\napplications = ["none"]\n[test]\nneeds_network = ["sync"]\n"""},
        {"cdh.toml": """variables = { GIVEN = 'a $b "c"' }\n[[services]]\nname = "ssh"\nport = 22\n"""},
        shop,
        application("sync", "exit 1", archive=""),
    )
    cdh_test(distribution)
    found, said = outcomes(project, distribution), unbroken(capfd.readouterr().out)
    of_shop = {found[f"test_application_{name}[shop]"] for name in ("serves", "is_reached", "stays_up")}
    assert "not tested: test_application_serves[sync]: test.needs_network names it" in said
    if distribution.name == "debian-13":
        assert of_shop == {"passed"}
        assert "port 81 of shop-web-1 has no name: SERVICE_IGNORE is set" in said
        assert "port 82 of shop-web-1 has no name: SERVICE_IGNORE is set" in said
    else:
        assert of_shop == {"skipped"}
        assert "; use --distro debian-13" in said


@pytest.mark.family("deb")
@pytest.mark.runs_on("debian-13")
def test_a_job_finds_the_database_that_runs_on_one_host(project, distribution, engine, capfd):
    save_image(engine, project / "shop.tar")
    password = {"environment": {"PASSWORD": "${PASSWORD}"}}
    serve = 'echo >"/data/$$PASSWORD" && httpd -f -p 80 -h /data'
    db = application("db", serve, ports=["5432:80"], volumes=["data:/data"], **password)
    db["db/compose.yaml"] = json.dumps(json.loads(db["db/compose.yaml"]) | {"volumes": {"data": {}}})
    shop = application("shop", depends_on={"migrate": {"condition": "service_completed_successfully"}})
    script = 'test -s /run/secrets/key -a "$$GIVEN" = yes && wget -O- "http://db.service.consul:5432/$$PASSWORD"'
    migrate = {"image": IMAGE, "command": ["sh", "-c", script], "secrets": ["key"], "env_file": "/etc/shop/job.env"}
    services = json.loads(shop["shop/compose.yaml"])["services"] | {"migrate": migrate | password}
    shop["shop/compose.yaml"] = json.dumps({"services": services, "secrets": {"key": {"file": "/etc/shop/key"}}})
    given = {"cdh.toml": '[test]\nfiles = { "/etc/shop/job.env" = "job.env" }\n', "job.env": "GIVEN=yes\n"}
    write(project, given, db, shop)
    cdh_test(distribution, drills=True)
    found, said = outcomes(project, distribution), unbroken(capfd.readouterr().out)
    assert {found[name] for name in DRILLS} == {"passed"}
    if distribution.name == "debian-13":
        assert {outcome for name, outcome in found.items() if name.startswith("test_application")} == {"passed"}
        assert "[db]: it runs only on the server, because it keeps data in volume data" in said


@pytest.fixture
def listeners(lab, base):
    """Give a TCP and a UDP socket at one port of this machine, which a container with a network does reach."""
    address = lab.network.attrs["IPAM"]["Config"][0]["Gateway"]
    with socket.create_server((address, 0)) as tcp, socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.bind(tcp.getsockname())
        with temporary_container(lab.client, base, network_mode=lab.network.name) as container:
            execute(container, ["bash", "-c", f": >/dev/tcp/{address}/{tcp.getsockname()[1]}"])
        tcp.settimeout(5)
        tcp.accept()[0].close()
        yield tcp, udp


@pytest.mark.family("deb")
@pytest.mark.runs_on("debian-13")
def test_a_secured_package_passes_and_contacts_none_of_its_addresses(project, distribution, listeners, capfd):
    address, port = listeners[0].getsockname()
    (project / "cdh.toml").write_text(SECURED.replace("@ADDRESS@", address).replace("@PORT@", str(port)))
    (project / "files/etc/acme").mkdir(parents=True)
    (project / "files/etc/acme/site.conf.j2").write_text("{{ consul.datacenter }}\n")
    (project / "own.py").write_text(
        'def test_own(host):\n    assert host.file("/etc/acme/site.conf").text == "site-1\\n"\n'
        '    host.run("tree /etc/acme")\n'
    )
    cdh_test(distribution, tests="own.py", drills=True)
    found = outcomes(project, distribution)
    has_services = releases.has(VERSION, releases.SERVICES_TOKEN)
    left_out = [] if has_services else ["test_service_resolves[absent]", "test_service_resolves[present]"]
    assert [name for name, outcome in found.items() if outcome != "passed"] == [*left_out, *DRILLS[2:], "test_upgrade"]
    for case in ("read-key-without-token-refused", "read-key-with-token-allowed", "write-key-with-token-refused"):
        assert f"test_container_access[{case}]" in found
    said = unbroken(capfd.readouterr().out)
    assert ("note: test_service_resolves[absent]: only without its health check" in said) is has_services
    assert (f"Consul {VERSION} cannot register [[services]]" in said) is not has_services
    assert "note: test_service_resolves[present]" not in said
    assert re.findall(r"not tested: (\w+): not applicable to a cluster without init", said) == DRILLS[2:]
    assert "not tested: test_upgrade: no earlier .deb is given" in said
    assert select.select(listeners, [], [], 0)[0] == []


@pytest.mark.family("deb")
@pytest.mark.runs_on("debian-13")
@pytest.mark.parametrize(
    ("level", "case"),
    [("dns", "read-key-with-token-unreachable"), ("full", "take-snapshot-allowed"), ("read", "write-key-refused")],
)
def test_cdh_test_passes_at_the_other_access_levels(project, distribution, level, case):
    (project / "cdh.toml").write_text(LEVELS[level])
    cdh_test(distribution)
    assert outcomes(project, distribution)[f"test_container_access[{case}]"] == "passed"


@pytest.mark.runs_on("rpm-12")
def test_the_hosts_run_the_consul_of_a_file(project, distribution, capfd):
    program = consul_binary().read_bytes() + b"another program than the cached one"
    with zipfile.ZipFile(project / "consul.zip", "w") as archive:
        archive.writestr("consul", program)
    (project / "cdh.toml").write_text(f'[consul]\nversion = "{VERSION.rpartition(".")[0]}"\n')
    (project / "own.py").write_text(
        f'def test_own(host):\n    assert host.output("stat -c %s /usr/bin/consul") == "{len(program)}"\n'
    )
    cdh_test(distribution, consul="consul.zip", strict=True, tests="own.py")
    assert capfd.readouterr().out.splitlines()[-2] == f"tested with Consul {VERSION}"


@contextlib.contextmanager
def official_stand_in(client, distribution, base):
    """Give the distribution with a local image in place of its official one."""
    name = "localhost/official-stand-in"
    client.images.get(base).tag(name, distribution.name)
    try:
        yield replace(distribution, suite="", image=f"{name}:{distribution.name}")
    finally:
        client.images.remove(f"{name}:{distribution.name}")


@pytest.mark.family("deb")
@pytest.mark.runs_on("debian-13")
def test_a_package_that_breaks_promises_fails_exactly_their_checks(project, distribution, base, capfd):
    """The host is made in the way of an official image."""
    with own_engine() as (client, url), official_stand_in(client, distribution, base) as stand_in:
        (project / "files/etc").mkdir(parents=True)
        (project / "files/etc/motd").write_text("ours\n")
        built = subject_of(stand_in, "consul.access=full", "overlay.directory=files")
        promised = {
            "engine": url,
            "settings": built.settings | {"consul": built.consul | {"access": "open"}},
            "files": built.files | {"/etc/acme/forgotten.conf": (0o644, "0" * 64)},
        }
        consul = Consul(program=consul_binary(), version=VERSION)
        report = run_checks(client, built.model_copy(update=promised), consul, own=None)
    assert report.failed == [
        "test_files_are_installed",
        "test_container_access[take-snapshot-refused]",
        "test_container_access[change-catalog-refused]",
    ]
    assert "the host has kept its own /etc/motd; to replace it" in unbroken(capfd.readouterr().out)
