"""The administrator's configuration of Consul is read as Consul itself reads it: the agent is the judge.

For each layout a real agent is started with the unit's own arguments, in a network of its own, and asked what it made
of them.
"""

import json
import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from host_program.consul.config import agent_config, flags, redact
from host_program.consul.config.agent_config import AgentConfig
from host_program.consul.config.redact import without_secrets
from host_program.consul.restarting import validation
from host_program.settings import Host, load_host
from host_program.system import json_files
from tests.host.conftest import FakeHost
from tests.host.judge import Judge, start_judge
from tests.host.layouts import LAYOUTS, UNIT, VENDOR, unit
from tests.support.needs import need

NETWORK = "ip link set lo up && ip address add 10.0.0.5/24 dev lo"
# Directories of the layouts, which lie below a prefix.
PLACES = ("/etc/", "/opt/", "/srv/", "/run/")


@pytest.fixture
def place(host: FakeHost) -> FakeHost:
    """Give a host without files of Consul."""
    for path in (host.root / "etc/consul.d").glob("*"):
        path.unlink()
    return host


def put(host: FakeHost, layout: str) -> Host:
    for path, text in LAYOUTS[layout].items():
        host.write(path, text)
    return load_host(str(host.root))


def read(host: FakeHost) -> AgentConfig:
    return agent_config.read(load_host(str(host.root)))


def below(prefix: Path, text: str) -> str:
    """Return a text with the prefix before each path."""
    for name in PLACES:
        text = text.replace(name, f"{prefix}{name}")
    return text


@pytest.fixture(scope="module")
def judges(tmp_path_factory: pytest.TempPathFactory) -> Iterator[dict[str, Judge]]:
    """Start an agent for each layout, all at once."""
    need("root", "iproute2")
    started = {}
    try:
        for name, files in LAYOUTS.items():
            root = tmp_path_factory.mktemp("layout")
            for path, text in files.items():
                (root / path).parent.mkdir(parents=True, exist_ok=True)
                (root / path).write_text(below(root, text))
            for folder in ("opt/consul/data", "run"):
                (root / folder).mkdir(parents=True, exist_ok=True)
            started[name] = start(root, name)
        yield started
    finally:
        for judge in started.values():
            judge.end()


def start(root: Path, name: str) -> Judge:
    """Start an agent with the arguments that a person reads in the layout's unit."""
    files = LAYOUTS[name]
    text = next(text for path, text in reversed(files.items()) if "ExecStart=" in text)
    line = text.replace("\\\n", " ").replace("# where it is bound\n", "").split("ExecStart=")[-1].split("\n")[0]
    line = line.removeprefix("/bin/bash -c 'exec ").rstrip("'") if line.startswith("/bin/bash") else line
    if "$CMD_OPTS" in line:
        line = line.replace("$CMD_OPTS", files["etc/sysconfig/consul"].split('"')[1])
    arguments = shlex.split(below(root, line))[2:]
    return start_judge(arguments, root / "log", port=8501 if "-http-port=8501" in line else 8500, network=NETWORK)


# For each key: how the agent names it, and Consul's own value.
JUDGED: dict[str, tuple[str, Any]] = {
    "bind_addr": ("BindAddr", "0.0.0.0"),  # noqa: S104 (nothing is bound)
    "bootstrap": ("Bootstrap", False),
    "bootstrap_expect": ("BootstrapExpect", 0),
    "datacenter": ("Datacenter", "dc1"),
    "disable_remote_exec": ("DisableRemoteExec", True),
    "dns_config.node_ttl": ("DNSNodeTTL", "0s"),
    "domain": ("DNSDomain", "consul."),
    "ports.dns": ("DNSPort", 8600),
    "ports.http": ("HTTPPort", 8500),
    "ports.https": ("HTTPSPort", -1),
    "recursors": ("DNSRecursors", []),
    "rejoin_after_leave": ("RejoinAfterLeave", False),
    "retry_join": ("RetryJoinLAN", []),
    "server": ("ServerMode", False),
}
ADDRESSES = {'{{ GetInterfaceIP "lo" }}': "10.0.0.5"}


RETRIES = pytest.mark.needs_consul("start_join that retries")


@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=[RETRIES] * ("start_join" in str(files))) for name, files in LAYOUTS.items()]
)
def test_the_agent_agrees(place: FakeHost, judges: dict[str, Judge], name: str) -> None:
    config = agent_config.read(put(place, name))
    assert config.faults == ()
    output = judges[name].ask()
    found = {key: config.get(key, default) for key, (_, default) in JUDGED.items()}
    found["bind_addr"] = ADDRESSES.get(found["bind_addr"], found["bind_addr"])
    # A server that is alone is one that expects one.
    if found["bootstrap_expect"] == 1:
        found |= {"bootstrap": True, "bootstrap_expect": 0}
    wanted: dict[str, Any] = {
        key: output[word] if output[word] is not None else [] for key, (word, _) in JUDGED.items()
    }
    # The agent resolves names of servers at another time, and prints the addresses of recursors with their port.
    wanted["recursors"] = [each.partition(":")[0] for each in wanted["recursors"]]
    assert found == wanted
    assert config.texts("retry_join") == wanted["retry_join"]
    assert config.get("client_addr", "127.0.0.1").split() == output["ClientAddrs"]
    assert config.get("ui_config.enabled", False) == output["UIConfig"]["Enabled"]
    assert below(place.root, config.text("data_dir")).removeprefix(str(place.root)) == output["DataDir"].removeprefix(
        str(judges[name].log.parent)
    )
    prefix = "node_meta."
    metadata = {key[len(prefix) :]: config.get(key) for key in config.values if key.startswith(prefix)}
    assert metadata == output["NodeMeta"]
    prefix = "dns_config.service_ttl."
    times = {key[len(prefix) :]: config.get(key) for key in config.values if key.startswith(prefix)}
    assert times == output["DNSServiceTTL"]


def test_each_value_has_its_place(place: FakeHost) -> None:
    config = agent_config.read(put(place, "HashiCorp's package, HCL and JSON mixed"))
    assert config.files == (
        *("/etc/consul.d/10-site.hcl", "/etc/consul.d/consul.hcl", "/etc/consul.d/empty.hcl", "/etc/consul.d/z.json"),
    )
    assert config.source("datacenter") == "/etc/consul.d/10-site.hcl:2"
    assert config.source("dns_config.service_ttl.*") == "/etc/consul.d/10-site.hcl:13"
    assert config.source("data_dir") == "/etc/consul.d/consul.hcl:2"
    assert config.command
    assert (config.command.place, config.command.problem) == (f"/{VENDOR}:5", "")
    config = agent_config.read(put(place, "a file of variables"))
    assert config.source("retry_join") == "-retry-join of consul.service, /etc/consul/a.hcl:1"
    assert config.source("node_name") == "-node of consul.service"


def test_our_own_arguments_are_left_out(place: FakeHost) -> None:
    place.write(
        UNIT,
        unit(
            "/usr/bin/consul agent -config-dir=/run/consul-docker-host/base.d -config-dir=/etc/consul.d"
            " --config-dir /run/consul-docker-host/consul.d/ -config-file=/run/consul-docker-host/x.json -node=a"
        ),
    )
    place.write("run/consul-docker-host/consul.d/host.json", '{"datacenter": "ours"}')
    config = read(place)
    assert config.command
    assert config.command.argv == ("/usr/bin/consul", "agent", "-config-dir=/etc/consul.d", "-node=a")
    assert config.get("datacenter") is None


def test_the_generated_drop_in_is_not_the_administrator_s(place: FakeHost) -> None:
    place.write(VENDOR, unit("/usr/bin/consul agent -config-dir=/srv/consul"))
    ours = "/usr/bin/consul agent -config-dir=/run/consul-docker-host/base.d -config-dir=/srv/consul"
    generated = "run/systemd/generator/consul.service.d/zz-consul-docker-host.conf"
    place.write(generated, f"[Service]\nExecStart=\nExecStart={ours}\n")
    config = read(place)
    assert config.command
    assert config.command.place == f"/{VENDOR}:4"
    assert config.command.argv[2:] == ("-config-dir=/srv/consul",)
    whole = agent_config.read(load_host(str(place.root))).unit.extended
    assert whole
    assert whole.argv[2:] == ("-config-dir=/run/consul-docker-host/base.d", "-config-dir=/srv/consul")


NOT_UNDERSTOOD = {
    "/usr/local/bin/run-consul.sh": "runs /usr/local/bin/run-consul.sh, not consul agent itself",
    "/bin/sh -c '. /etc/profile && exec consul agent -dev'": "runs a command of /bin/sh",
    "/bin/sh -c 'consul agent -bind=$(hostname -i)'": "runs a command of /bin/sh",
    "/usr/bin/docker run --rm --net=host hashicorp/consul": "runs /usr/bin/docker, not consul agent itself",
    "/usr/bin/docker run --net=host -v /etc/consul:/consul/config consul agent -config-dir=/consul/config": (
        "runs /usr/bin/docker, not consul agent itself"
    ),
    "/usr/bin/env podman run hashicorp/consul agent -dev": "runs /usr/bin/env, not consul agent itself",
}


@pytest.mark.parametrize("line", NOT_UNDERSTOOD)
def test_a_line_that_is_not_understood_is_named(place: FakeHost, line: str) -> None:
    place.write(UNIT, unit(line))
    place.write("etc/consul.d/a.hcl", 'datacenter = "a"')
    config = read(place)
    assert [str(fault) for fault in config.faults] == [f"/{UNIT}:4: {NOT_UNDERSTOOD[line]}"]
    assert (config.values, config.files) == ({}, ())


def test_without_a_unit_the_package_s_directory_is_read(place: FakeHost) -> None:
    place.write("etc/consul.d/a.hcl", 'datacenter = "a"')
    config = read(place)
    assert (config.command, config.text("datacenter")) == (None, "a")
    (place.root / "etc/systemd/system").mkdir(parents=True)
    (place.root / UNIT).symlink_to("/dev/null")
    assert read(place).command is None


def test_files_that_cannot_be_understood_are_named_and_the_others_are_read(place: FakeHost) -> None:
    place.write(UNIT, unit("/usr/bin/consul agent -config-dir=/etc/consul.d -config-file=/etc/missing.hcl"))
    place.write("etc/consul.d/a.hcl", 'datacenter = "a"\nports { http = 1 }\nports { dns = 2 }\n')
    place.write("etc/consul.d/b.hcl", 'node_name = "b\n')
    place.write("etc/consul.d/c.json", '{\n// a comment\n"server": true}')
    place.write("etc/consul.d/d.json", b'{"node_name": "\xff"}')
    (place.root / "etc/consul.d/e.hcl").symlink_to("/etc/consul.d/nowhere")
    place.write("etc/consul.d/f.json", '{"domain": "f",\n}')
    config = read(place)
    assert [str(fault) for fault in config.faults] == [
        "/etc/consul.d/a.hcl:3: ports is given 2 times in one file, which Consul refuses",
        "/etc/consul.d/b.hcl:1: the string is not closed",
        "/etc/consul.d/c.json:2: Consul does not accept comments in JSON",
        "/etc/consul.d/e.hcl: No such file or directory",
        "/etc/consul.d/f.json:1: nothing follows the comma",
        "/etc/missing.hcl: No such file or directory",
    ]
    assert (config.text("datacenter"), config.get("server"), config.text("domain")) == ("a", True, "f")


def test_a_secret_of_the_command_line_is_not_shown(place: FakeHost) -> None:
    put(place, "values in the command line")
    command = read(place).command
    assert command
    assert "-encrypt=(hidden) -hcl=(hidden) -domain=flag" in command.shown
    assert flags.shown(["-encrypt", "abc", "-node", "x"]) == "-encrypt (hidden) -node x"


@pytest.mark.parametrize(
    ("key", "is_secret"),
    [
        *(("encrypt", True), ("acl.tokens.agent", True), ("acl.tokens.initial_management", True)),
        *(("auto_config.intro_token", True), ("connect.ca_config.private_key", True), ("license_path", False)),
        *(("encrypt_verify_incoming", False), ("tls.defaults.key_file", False), ("retry_join", False)),
        *(("telemetry.circonus_api_token", True), ("acl.token_ttl", False), ("node_name", False)),
    ],
)
def test_secrets_are_known_by_their_keys(key: str, is_secret: bool) -> None:
    assert redact.is_secret(key) is is_secret
    assert (without_secrets(key, ["x"]) == "(hidden)") is is_secret


def test_credentials_of_cloud_auto_join_are_not_shown() -> None:
    value = ["10.0.0.1", "provider=aws tag_key=consul access_key_id=AKIA secret_access_key=abc/def region=eu"]
    shown = without_secrets("retry_join", value)
    assert shown == [
        "10.0.0.1",
        "provider=aws tag_key=consul access_key_id=(hidden) secret_access_key=(hidden) region=eu",
    ]
    assert without_secrets("watches", [{"token": "abc", "type": "key"}]) == [{"token": "(hidden)", "type": "key"}]


def test_only_the_files_that_consul_reads_are_judged_as_it_reads_them(host: FakeHost) -> None:
    host.write(UNIT, unit("/usr/bin/consul agent -config-dir=/opt/consul/config"))
    host.write("etc/consul.d/template.json", "{{ a template }}\n")
    host.write("opt/consul/config/site.json", '{"node_meta": {"site": "K\xf6ln"}}'.encode("latin-1"))
    config = read(host)
    assert config.faults == ()
    assert json_files.find_fault(str(host.root), *config.files) == ""
    host.write("opt/consul/config/site.json", '{"server": true,}\n')
    assert json_files.find_fault(str(host.root), *config.files).startswith("/opt/consul/config/site.json:1: ")


@pytest.mark.parametrize(("version", "has_key"), [("1.13.9", False), ("1.14.0", True), ("1.22.7", True), ("", True)])
def test_an_older_consul_gets_no_key_that_it_refuses(host: FakeHost, version: str, *, has_key: bool) -> None:
    host.replace("consul", f'echo "Consul v{version}"' if version else "exit 1")
    host.configure("ROLE=server\n")
    for _ in range(2):
        host.script("render", "consul", "--render")
        assert ("grpc_tls" in host.read("run/consul-docker-host/base.d/grpc.json")) is has_key
    # A start of the program takes long on a small machine, so only a server asks, and only once.
    assert (host.fakes / "consul.calls").read_text().splitlines() == ["version"]
    host.configure("ROLE=client\n")
    host.script("render", "consul", "--render")
    assert "grpc_tls" not in host.read("run/consul-docker-host/base.d/grpc.json")


@pytest.mark.slow
def test_the_validation_of_a_development_agent_gets_the_data_that_it_does_not_need(host: FakeHost) -> None:
    host.replace("consul", 'cat "$2"')
    done = validation.validate(load_host(str(host.root)), str(host.fakes / "consul"), (), flags=flags.parse(["-dev"]))
    assert json.loads(done.out)["data_dir"]
