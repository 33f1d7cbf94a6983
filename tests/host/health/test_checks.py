"""The walk over the chain: each fault has its line, its state, its reason and its remedy; nothing else is blamed.

Each test runs in process, where the answers of agent and DNS are taken from the host's folder of data without a
network; the long form runs it by the command as well, which asks real servers.
"""

import json
import re
import time
from collections.abc import Callable
from typing import Any

import jsonschema
import pytest

from host_program.health.probes import docker as facts_docker
from host_program.system import docker
from tests.host import faults_cluster, faults_consul, faults_docker, faults_existing, faults_serving
from tests.host.conftest import REPOSITORY
from tests.host.faults import LOOPING, NO_REGISTRATOR, Fault, held
from tests.host.faults_docker import THE_IMAGE, engine_info
from tests.host.healthy import (
    ADDRESS,
    DATA,
    RESOLV_CONF,
    UNKNOWN,
    HealthyHost,
    build,
    consul_started,
    in_process,
    inspected,
    units,
)

SCHEMA = json.loads((REPOSITORY / "docs/schemas/check.schema.json").read_text())
FAULTS = (
    faults_consul.FAULTS | faults_docker.FAULTS | faults_existing.FAULTS | faults_cluster.FAULTS | faults_serving.FAULTS
)
# A changed line of the settings file has no effect by itself.
CHANGED_LINE = re.compile(r"\b(set|correct|remove) .*?[A-Z]= ?.*?in /etc/default/consul-docker-host")
CODES = {"ok": 0, "warn": 1, "starting": 1, "stopping": 1, "broken": 2}


Check = Callable[[str], dict[str, Any]]


@pytest.fixture(params=["in process", pytest.param("by the command", marks=pytest.mark.long)])
def check(request: pytest.FixtureRequest, healthy: HealthyHost) -> Check:
    """Give what reports on the host, of which the worst state is known."""
    if request.param == "in process":
        command = in_process(healthy, request.getfixturevalue("monkeypatch"), request.getfixturevalue("capsys"))

        def run(code: int) -> str:
            return command("check", "--json", code=code)

    else:
        connected: HealthyHost = request.getfixturevalue("connected")

        def run(code: int) -> str:
            return connected.run("check", "--json", code=code).stdout

    def check(state: str) -> dict[str, Any]:
        report: dict[str, Any] = json.loads(run(CODES[state]))
        jsonschema.validate(report, SCHEMA)
        assert (report["state"], report["ok"]) == (state, state in {"ok", "warn"})
        return report

    return check


@pytest.mark.parametrize("name", FAULTS)
def test_a_fault_is_named_with_its_reason_and_its_remedy(healthy: HealthyHost, check: Check, name: str) -> None:
    fault = FAULTS[name]
    fault.inject(healthy)
    report = check(fault.state)
    (line,) = [item for item in report["links"] if item["name"] == fault.item]
    assert line["state"] == fault.state
    assert fault.text in line["text"]
    assert fault.remedy in line["remedy"]
    assert not CHANGED_LINE.search(line["remedy"]) or "consul-docker-host apply" in line["remedy"]
    others = {item["name"] for item in report["links"] if item["state"] != "ok"} - {fault.item}
    assert others == set(fault.also_not_ok.split())


@pytest.mark.parametrize("files", [(), THE_IMAGE], ids=["native", "image"])
def test_a_masked_registrar_is_switched_off_and_not_broken(healthy, check, files):
    answers = (NO_REGISTRATOR, ("image", ""), ("units", units(registrator="masked inactive dead")))
    Fault(item="registrator", state="ok", text="", remedy="", answers=answers, files=files).inject(healthy)
    (line,) = [item for item in check("ok")["links"] if item["name"] == "registrator"]
    assert line["text"] == "is switched off: consul-docker-host-registrator.service is masked"


def make_first_server(healthy: HealthyHost) -> None:
    """Let the host be what `init` has made a moment ago."""
    answers, files = (faults_cluster.with_unit("backup.timer", "active waiting"),), faults_cluster.membership("server")
    Fault(item="", state="", text="", remedy="", answers=answers, files=files).inject(healthy)
    (healthy.host.root / faults_cluster.BACKUP[0]).unlink()


def test_a_registrar_that_waits_for_its_turn_is_starting(healthy, check):
    name = "Id=consul-docker-host-registrator.service\n"
    healthy.set_answer("units", units(registrator="loaded inactive dead").replace(name, f"{name}Job=412\n"))
    assert {item["name"]: item["state"] for item in check("starting")["links"]}["registrator"] == "starting"


def test_nothing_is_wrong_with_a_healthy_host(healthy: HealthyHost, check: Check) -> None:
    make_first_server(healthy)
    report = check("ok")
    names = [item["name"] for item in report["links"]]
    known = SCHEMA["properties"]["links"]["items"]["properties"]["name"]["enum"]
    unlisted = {"disk", "services", "maintenance", "exposure", "application", "data", "units"}
    assert names == [name for name in known if name not in unlisted]


def test_the_readme_shows_what_a_healthy_host_prints(
    healthy: HealthyHost, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    healthy.set_answer("ps", "consul-docker-host-registrator\thost\t\n")
    healthy.host.write("etc/docker/daemon.json", json.dumps({"dns": [ADDRESS]}))
    make_first_server(healthy)
    printed = in_process(healthy, monkeypatch, capsys)("check")
    for own, in_page in (("10.0.0.5", "10.0.0.1"), ("10.0.0.2", "10.0.0.53")):
        printed = printed.replace(own, in_page)
    page = (REPOSITORY / "docs/operate/monitoring.md").read_text()
    assert page.partition("```text\n")[2].partition("```")[0] == printed


def test_a_network_of_containers_whose_gateway_has_the_address_is_no_fault(healthy: HealthyHost, check: Check) -> None:
    """Whoever deletes the address there ends the network."""
    gateway = "9: br-0123456789ab    inet 169.254.1.1/24 brd 169.254.1.255 scope global br-0123456789ab\n"
    healthy.set_answer("address", DATA["address"] + gateway)
    check("ok")


@pytest.mark.parametrize(
    ("info", "shown"),
    [
        (engine_info("29.8.1", "nftables+firewalld"), "; version 29.8.1 with nftables+firewalld"),
        (engine_info("28.5.2+dfsg3"), "; version 28.5.2+dfsg3"),
        # One that somebody has built for himself.
        (engine_info("library-import"), "; version library-import"),
        # Podman's own command has Docker's name where podman-docker is installed.
        ('{"ServerVersion": "5.8.0", "BuildahVersion": "1.43.0"}', "; Podman 5.8.0"),
        ("{}", ""),
        ('["half an ans', ""),
    ],
)
def test_the_engine_is_named_as_far_as_it_names_itself(
    healthy: HealthyHost, check: Check, info: str, shown: str
) -> None:
    healthy.set_answer("info", info)
    (line,) = [item for item in check("ok")["links"] if item["name"] == "docker"]
    assert line["text"] == f"answers; docker-dns: off{shown}"


@pytest.mark.parametrize(
    ("answer", "state", "text"),
    [
        ({"Version": "5.4.2"}, "ok", "is not installed; Podman 5.4.2 answers"),
        (None, "warn", "there is no docker command"),
    ],
    ids=["its socket answers", "its socket is off"],
)
def test_a_host_with_podman_needs_no_docker(
    healthy: HealthyHost,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    *,
    answer: dict[str, str] | None,
    state: str,
    text: str,
) -> None:
    (healthy.host.fakes / "docker").unlink()
    healthy.host.fake("podman")
    command = in_process(healthy, monkeypatch, capsys)
    answers = {("/run/podman/podman.sock", "/version"): answer}
    monkeypatch.setattr(docker, "ask_socket", lambda _, path, *, socket="", **__: answers.get((socket, path)))
    report = json.loads(command("check", "--json", code=CODES[state]))
    (line,) = [item for item in report["links"] if item["name"] == "docker"]
    assert (line["state"], line["text"]) == (state, text)


@pytest.mark.parametrize(
    ("version", "text"),
    [
        ("1.22.9", "runs"),
        ("1.14.11", "runs"),
        ("2.1.0", "runs"),
        ("2.2.0", "runs; version 2.2.0, and this package supports 1.14 to 2.1"),
        ("1.8.7+dfsg1", "runs; version 1.8.7+dfsg1, and this package supports 1.14 to 2.1"),
        # One that somebody has built for himself, and an agent that does not say it.
        ("main", "runs"),
        ("", "runs"),
    ],
)
def test_a_consul_that_is_not_supported_is_named_with_those_that_are(
    healthy: HealthyHost, check: Check, version: str, text: str
) -> None:
    itself = json.loads((healthy.data / "agent.self").read_text())
    itself["Config"]["Version"] = version
    healthy.set_answer("agent.self", json.dumps(itself))
    (line,) = [item for item in check("ok")["links"] if item["name"] == "consul"]
    assert line["text"] == text


def test_an_engine_that_accepts_questions_and_answers_none_is_all_that_is_broken(
    healthy: HealthyHost, check: Check, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(facts_docker, "SECONDS", 0.5)
    healthy.host.fake("docker", "exec sleep 60")
    healthy.set_answer("engine", "")
    report = check("broken")
    (line,) = [item for item in report["links"] if item["state"] == "broken"]
    assert (line["name"], line["text"].partition(" after ")[0]) == (
        "docker",
        "Docker does not answer: docker timed out",
    )
    assert {item["name"] for item in report["links"] if item["state"] != "ok"} <= {"docker", "registrator"}


@pytest.mark.needs("root")
@pytest.mark.parametrize(("ended_by", "is_told"), [("/usr/bin/podman", True), ("/usr/bin/crio", False)])
def test_containers_of_podman_beside_docker_are_reported(
    healthy: HealthyHost, check: Check, ended_by: str, is_told: bool
) -> None:
    """The registrar looks at one engine: Docker's socket is missing while Docker restarts."""
    healthy.host.write("proc/78/comm", "conmon\n")
    healthy.host.write("proc/78/cmdline", f"/usr/bin/conmon\0--exit-command\0{ended_by}\0")
    healthy.host.write("proc/78/cgroup", "0::/machine.slice/libpod-conmon-0123456789ab.scope\n")
    (line,) = [item for item in check("ok")["links"] if item["name"] == "registrator"]
    assert line["text"].endswith("; those of Podman are not registered beside Docker's") is is_told


def test_a_refused_bridge_is_named_with_the_line_that_lets_it_in(healthy: HealthyHost, check: Check) -> None:
    bridge = "br-0123456789ab"
    healthy.set_answer("bridges", f"5: {bridge}: <BROADCAST,UP> mtu 1500\n")
    healthy.set_answer("ports", "2: eth0: <UP> mtu 1500 master br-0123456789ab\n")
    healthy.load_rules()
    (line,) = [item for item in check("warn")["links"] if item["name"] == "guard"]
    assert line["text"].startswith(f"{bridge} is connected to the network")
    assert f"BRIDGES='{bridge}'" in line["remedy"]


@pytest.mark.parametrize("is_seen", [True, False])
def test_another_name_server_at_the_address_that_knows_consuls_names_is_no_fault(
    healthy: HealthyHost, check: Check, is_seen: bool
) -> None:
    """It would count as a broken instance where a cloud asks for the state."""
    if is_seen:
        healthy.set_answer("listen", held(53, "named"))
    else:
        healthy.host.put("run/consul-docker-host/dnsmasq.limits", "held named.service listens there\n")
    (line,) = [item for item in check("ok")["links"] if item["name"] == "dnsmasq"]
    assert "and answers for consul.service.consul; if you want dnsmasq there: set listen-on" in line["text"]


def test_a_guard_that_was_switched_off_is_reported(healthy: HealthyHost, check: Check) -> None:
    build(healthy.host, guard=False)
    (line,) = [item for item in check("warn")["links"] if item["state"] != "ok"]
    assert (line["name"], line["text"][:8]) == ("guard", "disabled")
    assert "guard.enabled = true" in line["remedy"]


def test_a_guard_that_does_not_answer_in_time_is_not_an_open_host(healthy: HealthyHost, check: Check) -> None:
    # The exit code of a program that took too long.
    healthy.host.fake("nft", "exit 124")
    (line,) = [item for item in check("warn")["links"] if item["state"] != "ok"]
    assert (line["name"], line["text"]) == ("guard", "nft did not answer in time, so the rules are unknown")


def test_a_resolver_that_belongs_to_another_is_left_alone_and_reported(healthy: HealthyHost, check: Check) -> None:
    file = healthy.host.root / "etc/resolv.conf"
    file.unlink()
    file.symlink_to("/opt/vpn/resolv.conf")
    healthy.set_answer("getent", "")
    (line,) = [item for item in check("warn")["links"] if item["state"] != "ok"]
    assert (line["name"], line["text"].endswith("the file at /opt/vpn/resolv.conf is not changed")) == (
        "resolver",
        True,
    )
    assert line["remedy"] == f"configure the program that writes that file to use {ADDRESS} as name server"


@pytest.mark.parametrize(
    ("changes", "text"),
    [
        ({"ps": "consul-docker-host-registrator\thost\t\n"}, "there is no container on a bridge network to test from"),
        ({"networks": "bridge true\n"}, "there is no container on a bridge network to test from"),
        ({}, "tested from inside: web"),
    ],
)
def test_a_container_is_asked_where_one_can_be(
    healthy: HealthyHost, check: Check, changes: dict[str, str], text: str
) -> None:
    healthy.host.write(RESOLV_CONF[1:], "nameserver 192.0.2.1\n")
    for name, output in changes.items():
        healthy.set_answer(name, output)
    (line,) = [item for item in check("ok")["links"] if item["name"] == "container"]
    assert line["text"] == text


@pytest.mark.parametrize(
    "changes",
    [
        {"no-networks": "Cannot connect to the Docker daemon"},
        {"inspect": "", "no-inspect": "error during connect"},
        # Docker's client prints this if it cannot reach the engine.
        {"inspect": "[]\n", "no-inspect": "Cannot connect to the Docker daemon"},
        {"inspect": "half a li"},
    ],
)
def test_a_docker_that_stops_answering_is_not_a_host_without_containers(
    healthy: HealthyHost, check: Check, changes: dict[str, str]
) -> None:
    for name, text in changes.items():
        healthy.set_answer(name, text)
    (line,) = [item for item in check("warn")["links"] if item["name"] == "container"]
    assert line == {
        "name": "container",
        "state": "warn",
        "text": "Docker stopped answering, so no container was tested",
        "remedy": "run the check again; if it still fails: journalctl -u docker",
        "code": "",
        "application": "",
    }


def test_a_container_that_is_removed_during_the_check_is_skipped(healthy: HealthyHost, check: Check) -> None:
    healthy.set_answer("inspect", "[]\n")
    healthy.set_answer("no-inspect", "Error response from daemon: No such container: web")
    (line,) = [item for item in check("ok")["links"] if item["name"] == "container"]
    assert line["text"] == "there is no container on a bridge network to test from"


def test_a_container_of_each_bridge_is_asked(healthy: HealthyHost, check: Check) -> None:
    """A bridge that is shut out says nothing about another."""
    healthy.set_answer(
        "ps", "web\tbridge\t\nsame\tbridge\t\nother\tshop,bridge\t\nconsul-docker-host-registrator\thost\t\n"
    )
    healthy.set_answer("networks", "bridge false\nshop false\n")
    (found,) = json.loads(inspected(ADDRESS))
    healthy.set_answer("inspect", json.dumps([found, found | {"Name": "/other"}]))
    assert check("ok")["links"][-1]["text"] == "tested from inside: web other"
    calls = (healthy.host.fakes / "docker.calls").read_text().splitlines()
    # The others on these bridges follow, for the test of their name servers.
    assert "container inspect web other same" in calls


def test_docker_dns_leads_every_container_to_us(healthy: HealthyHost, check: Check) -> None:
    healthy.host.write(RESOLV_CONF[1:], "nameserver 192.0.2.1\n")
    healthy.set_answer("inspect", inspected())
    healthy.host.write("etc/docker/daemon.json", f'{{"dns": ["{ADDRESS}"]}}\n')
    assert "without" not in check("ok")["links"][-1]["text"]


@pytest.mark.parametrize(
    "rule",
    [
        f"-A INPUT -d {ADDRESS}/32 -j ACCEPT",
        f"-A INPUT -j ufw-user-input\n-A ufw-user-input -d {ADDRESS}/32 -j ACCEPT",
        "-A INPUT -i docker+ -j ACCEPT",
    ],
)
def test_a_firewall_with_the_rule_that_was_asked_for_is_well(healthy: HealthyHost, check: Check, rule: str) -> None:
    healthy.set_answer("iptables", f"*filter\n:INPUT DROP [0:0]\n:ufw-user-input - [0:0]\n{rule}\nCOMMIT\n")
    healthy.set_answer("networks", "")
    check("ok")


def test_a_stopped_docker_is_not_started_by_the_question(healthy: HealthyHost, check: Check) -> None:
    """Its socket would start it, against its administrator's will."""
    healthy.set_answer("units", units(docker="loaded inactive dead"))
    check("warn")
    calls = healthy.host.fakes / "docker.calls"
    assert not calls.exists() or calls.read_text() == ""


def test_another_unit_may_run_the_agent(healthy: HealthyHost, check: Check) -> None:
    """Where the agent runs in a container there is no consul command, and its unit has another name."""
    build(healthy.host, consul_unit="agent.service")
    (healthy.host.fakes / "consul").unlink()
    check("ok")
    healthy.set_answer("units", units(consul="loaded failed failed").replace("consul.service", "agent.service"))
    for name, text in LOOPING[:2]:
        healthy.set_answer(name, text)
    line = next(item for item in check("broken")["links"] if item["name"] == "consul")
    assert "agent.service" in line["text"] + line["remedy"]


@pytest.mark.parametrize(
    ("change", "text", "remedy"),
    [
        ({"image": ""}, "its image is not on this host: ", " && systemctl restart agent.service"),
        ({"docker": "Cannot connect\n"}, "waits for Docker", 'fix "docker" first'),
    ],
)
def test_an_agent_that_cannot_become_a_container_says_what_it_waits_for(
    healthy: HealthyHost, check: Check, change: dict[str, str], text: str, remedy: str
) -> None:
    """Its unit is active all the while."""
    build(healthy.host, consul_unit="agent.service")
    healthy.set_answer("units", units().replace("consul.service", "agent.service"))
    for name, output in {**dict(LOOPING[:2]), **change}.items():
        healthy.set_answer(name, output)
    (line,) = [item for item in check("broken")["links"] if item["name"] == "consul"]
    assert text in line["text"]
    assert line["remedy"].endswith(remedy)


@pytest.mark.parametrize("path", ["etc/consul.d/x.hcl", "run/consul-docker-host/consul.d/x.json"])
def test_consul_judges_its_files_again_only_when_one_is_younger_than_its_start(
    healthy: HealthyHost, check: Check, path: str
) -> None:
    """It takes Consul longer than all the rest takes together."""
    calls = healthy.host.fakes / "consul.calls"
    healthy.host.write(path, "{}").with_name("gone.hcl").write_text("{}")
    healthy.host.write("run/consul-docker-host/consul.started", "")
    check("ok")
    assert not calls.exists()
    # A removal changes the directory alone. The kernel's clock has ticks.
    time.sleep(0.02)
    (healthy.host.root / path).with_name("gone.hcl").unlink()
    check("ok")
    assert calls.read_text().startswith("validate ")


def test_a_user_who_may_not_ask_docker_is_referred_to_root(healthy: HealthyHost, check: Check) -> None:
    healthy.set_answer("docker", "permission denied while trying to connect to the Docker daemon socket\n")
    (line,) = [item for item in check("warn")["links"] if item["state"] != "ok"]
    assert (line["name"], line["text"]) == ("docker", "only root can check this")


def test_a_port_that_systemd_holds_for_a_socket_unit_is_not_freed_by_killing_it(
    healthy: HealthyHost, check: Check
) -> None:
    healthy.set_answer("listen", f'udp UNCONN 0 0 {ADDRESS}:53 0.0.0.0:* users:(("systemd",pid=1,fd=4))\n')
    healthy.host.write("proc/1/cgroup", "0::/init.scope\n")
    healthy.set_answer("dns-53-name", UNKNOWN)
    (line,) = [item for item in check("broken")["links"] if item["name"] == "dnsmasq"]
    assert (line["text"], "kill" in line["remedy"]) == (f"{ADDRESS}:53 is held by systemd (process 1)", False)


@pytest.mark.parametrize(("age", "restarts", "state"), [(1, 0, "starting"), (1, 2, "broken"), (100, 0, "broken")])
def test_a_consul_that_was_just_started_is_starting_unless_it_crashes(
    healthy: HealthyHost, check: Check, age: int, restarts: int, state: str
) -> None:
    for name, text in LOOPING[:2]:
        healthy.set_answer(name, text)
    healthy.set_answer(*consul_started(seconds_ago=age, restarts=restarts))
    states = {item["name"]: item["state"] for item in check(state)["links"]}
    assert (states["consul"], states["dns"]) == (("starting", "starting") if state == "starting" else ("ok", "broken"))
    assert ("api" in states) is (state == "broken")


@pytest.mark.parametrize(("age", "state"), [(60, "starting"), (600, "broken")])
def test_the_first_server_of_a_cluster_may_wait_for_the_others(
    healthy: HealthyHost, check: Check, age: int, state: str
) -> None:
    FAULTS["a server whose peers do not answer"].inject(healthy)
    healthy.set_answer(*consul_started(seconds_ago=age))
    (line,) = [item for item in check(state)["links"] if item["name"] == "joined"]
    text = "no leader yet: 3 servers elect one" if state == "starting" else "not joined: 10.0.0.9:8301"
    assert (line["state"], line["text"][: len(text)]) == (state, text)


def test_the_metric_of_a_consul_that_leaves_is_between_well_and_broken(connected: HealthyHost) -> None:
    member = connected.data / "agent.self"
    member.write_text(member.read_text().replace('"10.0.0.5"}', '"10.0.0.5", "Status": 2}'))
    file = connected.host.root / "consul.prom"
    connected.run("check", "--prometheus", str(file), code=1)
    assert 'consul_docker_host_link{link="consul"} 0.5\n' in file.read_text()
    assert "\nconsul_docker_host_state 1\n" in file.read_text()


def test_a_variable_in_a_line_for_a_shell_counts(healthy: HealthyHost, check: Check) -> None:
    healthy.host.write("etc/environment", f"# mine\n  export CONSUL_HTTP_ADDR={ADDRESS}:8500\n")
    check("ok")


def test_text_names_the_state_and_the_remedy(connected: HealthyHost) -> None:
    connected.set_answer("link", "")
    output = connected.run("check", code=2).stdout.splitlines()
    number = next(number for number, text in enumerate(output) if text.split()[1:2] == ["link"])
    assert output[number].split(maxsplit=2) == ["broken", "link", "dummy0 is missing"]
    assert output[number + 1].split(maxsplit=1) == ["->", "systemctl restart consul-docker-host-link"]


@pytest.mark.parametrize(("change", "code"), [({}, 0), ({"getent": ""}, 1), ({"link": ""}, 2)])
def test_the_text_file_for_prometheus_has_the_items_and_the_exit_code(
    connected: HealthyHost, change: dict[str, str], code: int
) -> None:
    for name, output in change.items():
        connected.set_answer(name, output)
    file = connected.host.root / "consul.prom"
    counts = "consul_docker_host_registrar_services 3\n"
    (connected.host.root / "run/consul-docker-host/registrar.prom").write_text(counts)
    assert connected.run("check", "--prometheus", str(file), code=code).stdout == ""
    text = file.read_text()
    assert text.endswith(f"\n{counts}")
    assert f"\nconsul_docker_host_state {code}\n" in text
    assert f'consul_docker_host_link{{link="link"}} {0 if code == 2 else 1}\n' in text
    assert all(
        re.fullmatch(r"# (HELP|TYPE) .*|[a-z_]+(\{(link|by)=\"[a-z]+\"\})? [0-9.]+", line) for line in text.splitlines()
    )


def no_folder(healthy: HealthyHost) -> list[str]:
    return ["--prometheus", str(healthy.host.root / "none/consul.prom")]


@pytest.mark.parametrize(
    ("arguments", "lacks", "said"),
    [
        (lambda _: ["--yaml"], "", '"--yaml"'),
        (lambda _: ["--prometheus"], "", "expected one argument"),
        (no_folder, "", "cannot be written"),
        (lambda _: [], "ip", "ip is not installed"),
    ],
)
def test_where_nothing_can_be_said_the_exit_code_is_3(
    connected: HealthyHost, arguments: Callable[[HealthyHost], list[str]], lacks: str, said: str
) -> None:
    if lacks:
        (connected.host.fakes / lacks).unlink()
    assert said in connected.run("check", *arguments(connected), code=3).stderr


def test_a_package_that_is_incomplete_is_no_broken_item(connected: HealthyHost) -> None:
    (connected.host.root / "usr/lib/consul-docker-host/defaults.json").unlink()
    assert "installation is incomplete" in connected.run("check", code=3).stderr


def test_a_healthy_host_costs_few_programs(healthy: HealthyHost, check: Check) -> None:
    """Each costs a millisecond on a large machine and ten on a small one."""
    for name in ("jq", "awk", "sed", "grep", "tr", "od", "cut", "head", "tail", "sort", "timeout", "id", "cat"):
        if (tool := healthy.host.fakes / "tools" / name).exists():
            target = tool.readlink()
            healthy.host.replace(name, f'exec {target} "$@"')
    check("ok")
    calls = sum(record.read_text(errors="replace").count("\n") for record in healthy.host.fakes.glob("*.calls"))
    assert calls < 80


@pytest.mark.parametrize(("code", "name"), [("2", "SERVFAIL"), ("5", "REFUSED")])
def test_a_server_that_knows_only_the_site_s_names_is_no_fault(
    healthy: HealthyHost, check: Check, code: str, name: str
) -> None:
    healthy.set_answer("dns-53-outside", code)
    (line,) = [item for item in check("ok")["links"] if item["name"] == "upstreams"]
    assert line["text"] == f"10.0.0.2 answers, but with {name} for the root of all names"


def upstreams(report: dict[str, Any]) -> dict[str, Any]:
    (line,) = [item for item in report["links"] if item["name"] == "upstreams"]
    return dict(line)


def test_a_resolved_that_serves_every_address_is_limited_by_its_own_key(healthy: HealthyHost, check: Check) -> None:
    """Its process has another name than its unit."""
    healthy.host.write("run/consul-docker-host/dnsmasq.limits", "held systemd-resolved.service listens there\n")
    healthy.set_answer("dns-53-name", UNKNOWN)
    (line,) = [item for item in check("broken")["links"] if item["name"] == "dnsmasq"]
    assert "DNSStubListenerExtra= in resolved.conf" in line["remedy"]


def test_a_server_for_consuls_names_alone_is_not_one_for_outside_names(healthy: HealthyHost, check: Check) -> None:
    """Most guides give dnsmasq this file."""
    healthy.host.write("etc/dnsmasq.d/10-consul", "server=/consul/127.0.0.1#8600\n")
    healthy.set_answer("dns-53-servers", f"127.0.0.1#8600 9 0\n{DATA['dns-53-servers']}")
    (line,) = [item for item in check("ok")["links"] if item["name"] == "upstreams"]
    assert line["text"] == "outside names are answered by 10.0.0.2"


def test_a_site_server_that_answers_only_for_addresses_is_not_dead(healthy: HealthyHost, check: Check) -> None:
    healthy.set_answer("dns-53-outside", "")
    healthy.set_answer("dns-53-outside-addresses", "3")
    assert upstreams(check("ok"))["text"] == "outside names are answered by 10.0.0.2"


def test_private_addresses_that_dnsmasq_removes_are_reported(healthy: HealthyHost, check: Check) -> None:
    healthy.host.write("etc/dnsmasq.conf", "\n\nstop-dns-rebind\n")
    text = "outside names are answered without private addresses (stop-dns-rebind in /etc/dnsmasq.conf:3) by 10.0.0.2"
    assert upstreams(check("ok"))["text"] == text
