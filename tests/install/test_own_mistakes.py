"""Mistakes that teams make: `cdh test` catches each on a runner without validators, with the cause in its last lines.

Mistakes that do not hide each other share one package, and so one run.
"""

from typing import NamedTuple

import pytest

from consul_docker_host.commands.acceptance import run_acceptance
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.invocation import Invocation, started_as
from consul_docker_host.core.programs import find_validator
from consul_docker_host.settings.sources import Given, project_file
from consul_docker_host.testbed.consul_binary import VARIABLE, VERSION
from consul_docker_host.verify import parsers
from tests.install.own_kit import SERVE, application, save_image, unbroken, with_secret, write

pytestmark = [pytest.mark.timeout(1500), pytest.mark.only_on("debian-13")]

UNITS = "files/etc/systemd/system"
WANTS = f"{UNITS}/consul-docker-host.target.d"


class Mistake(NamedTuple):
    """The run that has a mistake, its files, and the words of its cause. The first word begins that cause's lines."""

    run: str
    files: dict[str, str]
    cause: tuple[str, ...]


def unit(name, service, wanted=None):
    files = {f"{UNITS}/{name}.service": f"[Service]\n{service}\n[Install]\nWantedBy=multi-user.target\n"}
    return files | ({} if wanted == "" else {f"{WANTS}/{name}.conf": f"[Unit]\nWants={wanted or name}.service\n"})


def consul(text):
    return {"files/etc/consul.d/acme.hcl": f"{text}\n"}


def dnsmasq(text):
    return {"files/etc/dnsmasq.d/acme.conf": f"{text}\n"}


MISTAKES = {
    "the wrong port of the container": Mistake(
        "compose", application("port", ports=["8080"]), ("serves[port]", "published port 8080, but at 80")
    ),
    "a program that listens at 127.0.0.1": Mistake(
        "compose", application("inward", "httpd -f -p 127.0.0.1:80"), ("serves[inward]", "loopback address 127.0.0.1")
    ),
    "a crash after some seconds": Mistake(
        "compose",
        application("crash", f"{SERVE} & sleep 9; echo lost the database; exit 3", restart="always"),
        ("[crash]", "restart", "lost the database"),
    ),
    "a healthcheck that fails": Mistake(
        "compose",
        application("ill", healthcheck={"test": "echo no curl; exit 1", "interval": "5s", "retries": 1}),
        ("serves[ill]", "fails its healthcheck: no curl"),
    ),
    "the wrong path of Consul's check": Mistake(
        "compose",
        application("path", labels={"SERVICE_NAME": "path", "SERVICE_CHECK_HTTP": "/healthz"}),
        ("serves[path]", "/healthz: 404"),
    ),
    "an image that does not exist": Mistake(
        "compose", application("lost", image="localhost:1/x:1"), ("serves[lost]", "localhost:1/x:1", "docker save")
    ),
    "a port that is published at 127.0.0.1": Mistake(
        "compose", application("local", ports=["127.0.0.1::80"]), ("reached[local]", "only at 127.0.0.1", "IGNORE")
    ),
    "a secret that only root can read": Mistake(
        "compose",
        with_secret("user"),
        ("serves[user]", "Permission denied", 'secret_owners = { "/etc/user/key" = 1000 }'),
    ),
    "a volume that only the image declares": Mistake(
        "compose",
        application("store", archive="store.tar", image="cdh-test-store:1"),
        ("declares_its_data[store]", "web:/rows", "below volumes"),
    ),
    "a file of images that is none": Mistake(
        "compose",
        application("junk", archive="junk.tar") | {"junk.tar": "junk" * 1_000_000},
        ("serves[junk]", "Docker cannot load", "junk.tar", "invalid tar header"),
    ),
    "a unit with the wrong path": Mistake(
        "units", unit("path", "ExecStart=/usr/bin/acmed"), ("path.service has failed", "/usr/bin/acmed", "No such file")
    ),
    "a unit that crashes every few seconds": Mistake(
        "units",
        unit("flap", "Restart=always\nExecStart=/bin/sh -c 'sleep 6; echo no licence; exit 1'"),
        ("flap.service keeps restarting", "no licence"),
    ),
    "a typo in Wants=": Mistake(
        "units", unit("agent", "ExecStart=/bin/true", "agnet"), ("agnet.service", "does not exist")
    ),
    "a unit that nothing starts": Mistake(
        "units", unit("idle", "ExecStart=/bin/true", ""), ("idle.service is never started", "Wants=idle.service")
    ),
    "a typo in test.needs_network": Mistake(
        "units",
        unit("sync", "ExecStart=/bin/false") | {"cdh.toml": '[test]\nneeds_network = ["sync", "snyc"]\n'},
        ("needs_network names snyc.service", "neither an application nor a unit"),
    ),
    "dnsmasq takes over outside names": Mistake(
        "units", dnsmasq("address=/example/192.0.2.9"), ("resolves_names", "198.51.100.10", "answer is 192.0.2.9")
    ),
    "a Consul key that stops clients": Mistake(
        "clients", consul("auto_encrypt { allow_tls = true }"), ("auto_encrypt.allow_tls can only be used on a server",)
    ),
    "a Consul key that stops servers": Mistake(
        "servers",
        consul("auto_encrypt { tls = true }"),
        ("on a server", "auto_encrypt.tls can only be used on a client"),
    ),
    "a port that Consul has": Mistake(
        "collision", application("web", ports=["8500:80"]), ("web/compose.yaml:", "8500", "Consul")
    ),
    "a dependency that does not exist": Mistake(
        "depends", {"cdh.toml": '[package]\ndepends = ["jqq"]\n'}, ("cannot be downloaded", "jqq")
    ),
    "a fixed bind_addr": Mistake(
        "address",
        consul('bind_addr = "127.0.0.1"'),
        ("test_consul_starts", "should resolve to 198.51.100.2, but the answer is 127.0.0.1"),
    ),
    "a dnsmasq file that does not parse": Mistake(
        "syntax", dnsmasq("cache-sice=100"), ("check_is_green", "line 1 of /etc/dnsmasq.d/acme.conf")
    ),
    "dnsmasq takes over Consul's names": Mistake(
        "domain", dnsmasq("address=/service.consul/192.0.2.9"), ("test_consul_starts", "answer is 192.0.2.9")
    ),
    "another datacenter than that of the settings": Mistake(
        "datacenter", consul('datacenter = "eu"'), ("test_consul_starts", "datacenter eu, not dc1")
    ),
}
RUNS = [
    pytest.param(run, marks=[] if run == "compose" else [pytest.mark.long])
    for run in dict.fromkeys(each.run for each in MISTAKES.values())
]
# How many lines a cause may have, and how many may follow the last cause.
CAUSE_LINES, CLOSING_LINES = 14, 4


@pytest.fixture
def project(tmp_path, monkeypatch, engine):
    def find(name):
        return None if name == "dnsmasq" else find_validator(name)

    monkeypatch.setattr(parsers, "find_validator", find)
    monkeypatch.setattr(parsers, "was_accepted", lambda _: False)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv(VARIABLE, VERSION)
    (tmp_path / "files").mkdir()
    (tmp_path / "cdh.toml").write_text('[overlay]\ndirectory = "files"\n')
    save_image(engine, tmp_path / "shop.tar")
    save_image(engine, tmp_path / "store.tar", "cdh-test-store:1", "VOLUME /rows")
    with started_as(Invocation(command="cdh", project=tmp_path)):
        yield tmp_path


@pytest.mark.parametrize("run", RUNS)
def test_cdh_test_fails_for_each_mistake_and_ends_with_its_cause(project, distribution, run, capfd):
    mistakes = {name: each for name, each in MISTAKES.items() if each.run == run}
    write(project, *(each.files for each in mistakes.values()))
    with pytest.raises(BuildError) as refusal:
        run_acceptance(settings=Given(found=project_file()), distro=distribution.name)
    output = capfd.readouterr().out
    print(output, refusal.value)
    said = output.partition("== summary")[2]
    failures = said[said.index("  FAILED") :] if said else ""
    last = f"{failures}{refusal.value}".splitlines()[-(CAUSE_LINES * len(mistakes) + CLOSING_LINES) :]

    def is_shown(cause):
        begin = next((number for number, line in enumerate(last) if cause[0] in line), len(last))
        return all(word in unbroken("\n".join(last[begin : begin + CAUSE_LINES])) for word in cause)

    assert [name for name, each in mistakes.items() if not is_shown(each.cause)] == []
    # The unit of test.needs_network fails too.
    assert "sync.service has failed" not in unbroken(failures)
    if run == "compose":
        assert "test_application_stays_up[inward]: test_application_serves failed" in unbroken(said)
