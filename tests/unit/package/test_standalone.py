"""The files of a standalone host follow the settings, and the programs that read them accept them."""

import json
import re
from dataclasses import replace

import pytest

from consul_docker_host.core.programs import find_program
from consul_docker_host.core.run import run
from consul_docker_host.package.plans import write_tree
from consul_docker_host.package.standalone import UnsupportedError, render_standalone, unit_word
from consul_docker_host.settings.load import project_settings
from consul_docker_host.verify.parsers import check_rules
from host_program.consul import access, advertise
from host_program.consul.rendering import render
from tests.host.judge import consul_program
from tests.unit.kit import fake_program

OWN = "etc/consul-standalone"
SERVICES = "config_file_service_registration"
RICH = {
    "ROLE": "server",
    "BOOTSTRAP_EXPECT": "3",
    "NODE_NAME": "one",
    "HOST_IP": "192.0.2.7",
    "ACL": "deny",
    "RETRY_JOIN": "provider=aws tag_key=a tag_value=b;192.0.2.8",
    "CONSUL_ACCESS": "dns",
    "BRIDGES": "lxd*",
    **{f"{name}_TOKEN_FILE": f"/etc/{name}" for name in ("AGENT", "DNS", "SERVICES", "REGISTRATOR")},
    "GOSSIP_KEY_FILE": "/etc/key",
    "UPSTREAMS": "192.0.2.53#5353",
    "REGISTRATOR_OPTIONS": "-explicit",
}
TLS = {name: f"/etc/{name}" for name in ("CA_FILE", "CERT_FILE", "KEY_FILE")}


def files_of(plan, work, keys):
    return {file.path: file.content.decode() for file in render_standalone(plan, work, "deb", keys).files}


@pytest.mark.parametrize(
    ("keys", "blocked"),
    [({}, access.BLOCKED), ({"ACL": "deny"}, access.BLOCKED_UNDER_ACLS), ({"CONSUL_ACCESS": "full"}, ())],
)
def test_consul_gets_the_address_and_the_blocked_endpoints_of_the_package(plan, shared_work, keys, blocked):
    host = json.loads(files_of(plan, shared_work, keys)[f"{OWN}/host.json"])
    assert tuple(host.get("http_config", {}).get("block_endpoints", ())) == blocked
    assert host["bind_addr"] == advertise.DEFAULT_ROUTE


@pytest.mark.parametrize("key", sorted(RICH))
def test_each_host_key_changes_what_the_host_runs(plan, shared_work, key):
    without = {name: value for name, value in RICH.items() if name not in {key, "BOOTSTRAP_EXPECT"}}
    before = files_of(plan, shared_work, without)
    after = files_of(plan, shared_work, without | {key: RICH[key]})
    assert {path for path in after if after[path] != before.get(path)} > {f"{OWN}/host-keys"}


def test_tls_verifies_both_directions(plan, shared_work):
    files = files_of(plan, shared_work, TLS)
    tls = json.loads(files[f"{OWN}/host.json"])["tls"]
    assert tls == render.tls_settings("/run/consul-standalone")["tls"]
    assert "cat /etc/KEY_FILE >key.pem" in files[f"{OWN}/prepare.sh"]


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ('[consul]\nrun = "container"', 'consul.run = "container" needs the package'),
        ('[dns]\nlisten = ["all"]', 'dns.listen = ["all"] needs the package'),
        ('[consul.extra]\nconnect = { ca_provider = "aws-pca" }', "consul.extra lets Consul use the cloud's metadata"),
    ],
)
def test_a_setting_that_needs_the_package_is_refused(plan, shared_work, tmp_path, text, reason):
    (tmp_path / "my.toml").write_text(text)
    settings = project_settings(shared_work, tmp_path / "my.toml")
    with pytest.raises(UnsupportedError, match=re.escape(reason)):
        render_standalone(replace(plan, settings=settings), shared_work, "deb", {})


def test_a_failed_preparation_has_an_exit_code_that_keeps_consul_from_starting(plan, shared_work, tmp_path):
    files = files_of(plan, shared_work, {"GOSSIP_KEY_FILE": str(tmp_path / "missing")})
    assert "SuccessExitStatus=1\n" in files["etc/systemd/system/consul.service.d/50-consul-standalone.conf"]
    script = files[f"{OWN}/prepare.sh"].replace("/run/consul-standalone", str(tmp_path)).replace(" -g consul", "")
    assert run(["sh", "-c", script], check=False).returncode == 78
    (tmp_path / "missing").write_text(" a2V5\r\n")
    run(["sh", "-c", script])
    assert json.loads((tmp_path / "encrypt.json").read_text())["encrypt"] == "a2V5"


@pytest.mark.parametrize(
    ("keys", "own", "is_closed"),
    [
        ({}, '#encrypt = "..."\nauto_encrypt { tls = true }\nencrypt = ""', True),
        ({}, f'{{"data_dir": "/a", "encrypt": "{"A" * 43}="}}', False),
        ({"OPEN_GOSSIP": "yes"}, "", False),
        ({"GOSSIP_KEY_FILE": "/etc/key"}, "", False),
    ],
)
def test_without_a_key_the_agent_is_a_client_on_the_loopback(plan, shared_work, tmp_path, keys, own, is_closed):
    (tmp_path / "own.hcl").write_text(own)
    unit = files_of(plan, shared_work, keys)["etc/systemd/system/consul.service.d/50-consul-standalone.conf"]
    command = unit.rpartition("ExecStart=")[2].replace("\\\\", "\\").replace("$$", "$")
    command = command.replace("/etc/consul.d", str(tmp_path)).replace("consul agent", "echo")
    assert run(["sh", "-c", command]).stdout.endswith(" -serf-lan-bind=127.0.0.1 -hcl=server=false\n") is is_closed


def prepared(plan, work, folder, path):
    """Run prepare.sh with all three tokens; return the keys that it has written, and what it has printed."""
    (folder / "secret").write_text("s3cret\n")
    keys = {f"{name}_TOKEN_FILE": str(folder / "secret") for name in ("AGENT", "DNS", "SERVICES")}
    script = files_of(plan, work, keys | {"ACL": "deny"})[f"{OWN}/prepare.sh"]
    script = script.replace("/run/consul-standalone", str(folder)).replace(" -g consul", "")
    done = run(["sh", "-c", script], env={"PATH": f"{path}:/usr/bin:/bin"})
    return {
        key for file in folder.glob("token-*") for key in json.loads(file.read_text())["acl"]["tokens"]
    }, done.stderr


@pytest.mark.parametrize(
    ("version", "lost"),
    [("v1.14.11", {"dns", SERVICES}), ("v1.16.4+ent", {"dns"}), ("v1.17.0", set()), ("v2.0.3", set()), ("?", set())],
)
def test_a_token_is_left_out_if_the_host_s_consul_lacks_its_key(plan, shared_work, tmp_path, version, lost):
    fake_program(tmp_path / "bin", "consul", f"echo 'Consul {version}'; echo Revision 1.2")
    keys, printed = prepared(plan, shared_work, tmp_path, tmp_path / "bin")
    assert keys == {"agent", "dns", SERVICES} - lost
    assert set(re.findall(r"(?m)^Consul before 1\.\d+ has no acl\.tokens\.(\w+): \w", printed)) == lost


@pytest.mark.slow
@pytest.mark.needs("consul")
def test_consul_accepts_the_tokens_that_are_written_for_it(plan, shared_work, tmp_path):
    consul = consul_program()
    assert "agent" in prepared(plan, shared_work, tmp_path, consul.parent)[0]
    (tmp_path / "test.json").write_text(json.dumps({"data_dir": str(tmp_path), "bind_addr": "192.0.2.1"}))
    run([str(consul), "validate", str(tmp_path)])


def test_an_argument_of_a_unit_is_quoted():
    assert [unit_word(word) for word in ("-tags=a,b", '50%$x"', ";")] == ["-tags=a,b", r'"50%%$$x\""', r"\;"]


@pytest.mark.slow
@pytest.mark.needs("root", "consul", "dnsmasq-base", "nftables", "systemd")
@pytest.mark.parametrize("keys", [{}, RICH], ids=["default", "rich"])
def test_the_programs_accept_their_files(plan, shared_work, tmp_path, keys):
    host = render_standalone(plan, shared_work, "deb", keys)
    write_tree(tmp_path, list(host.files), epoch=0)
    (tmp_path / OWN / "setup.sh").write_text(host.setup)
    for script in (tmp_path / OWN).glob("*.sh"):
        run(["sh", "-n", str(script)])
    run([str(find_program("dnsmasq")), "--test", f"--conf-file={tmp_path}/etc/dnsmasq.d/consul-standalone.conf"])
    # This machine may have no default route, and no user consul.
    (tmp_path / OWN / "test.json").write_text(json.dumps({"data_dir": str(tmp_path), "bind_addr": "192.0.2.1"}))
    run([str(consul_program()), "validate", str(tmp_path / OWN)])
    rules = tmp_path / OWN / "guard.nft"
    rules.write_text(rules.read_text().replace('"consul"', "1"))
    assert check_rules(find_program("nft"), rules).output == ""
    units = tmp_path / "etc/systemd/system"
    for name in ("consul", "dnsmasq", "docker"):
        (units / f"{name}.service").write_text("[Service]\nExecStart=true\n")
    names = [str(path) for path in units.iterdir() if path.is_file()]
    verify = ["systemd-analyze", "verify", "--man=no", "--recursive-errors=no", *names]
    lines = run(verify, env={"SYSTEMD_UNIT_PATH": f"{units}:"}, check=False).output.splitlines()
    assert [line for line in lines if re.search("consul|dnsmasq", line) and "is not executable" not in line] == []


def test_dnsmasq_gets_the_options_of_the_package(plan, shared_work):
    files = render_standalone(plan, shared_work, "deb", {}).files
    (unit,) = [each.content.decode() for each in files if "dnsmasq.service.d" in each.path]
    assert " --dns-forward-max=10000 --edns-packet-max=65535 " in unit
