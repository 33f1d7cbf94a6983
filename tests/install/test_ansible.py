"""Scenario: the real ansible-core runs the example playbook. The tests follow each other on the same hosts.

The host "server" is bare, and the others have Consul. On "server" and "client", files that the package could edit
already have the wanted effect, as a template would spell it.
"""

import json
import re
import sys
from contextlib import ExitStack

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.testbed.consul import consul_image
from consul_docker_host.testbed.lab import reboot
from consul_docker_host.testbed.speed import scaled
from host_program.cluster.join_token import PREFIX
from tests.deploy.kit import CDH
from tests.install.test_secrets import SAMPLER
from tests.support.containers.bare import ansible_image, serving_downloads
from tests.support.inventory import SUDO_USER, add_sudo_user, new_key
from tests.support.members import DIRECTORY, as_root, voters
from tests.support.packages import ADDRESS, NAME
from tests.support.programs.consul_archive import DEFAULT_LABEL

pytestmark = [
    pytest.mark.long,
    pytest.mark.sequence,
    pytest.mark.runs_on("debian-13"),
    pytest.mark.needs("ansible-core", "openssh-client"),
    pytest.mark.timeout(1200),
]

PLAYBOOK = ROOT / "docs/examples/ansible/cluster.yml"
TEMPLATES = {
    "/etc/environment": f"# managed\nexport CONSUL_HTTP_ADDR=\"{ADDRESS}:8500\"\nCONSUL_RPC_ADDR='{ADDRESS}:8400'",
    "/etc/docker/daemon.json": f'{{\n\t"dns" : [ "{ADDRESS}" ], "mtu": 1400\n}}',
    f"/etc/default/{NAME}": '# managed\nexport consul_access = "read"',
    "/etc/dnsmasq.d/consul.conf": f"# managed\nserver=/consul/{ADDRESS}#8600\n",
    "/etc/consul.d/site.hcl": 'node_meta { rack = "a" }',
}
MANAGED = (*TEMPLATES, "/etc/hosts", "/etc/resolv.conf")
# Until the host has the address, queries to it would go to the gateway.
KEEP_QUERIES_HERE = f"ip rule add to {ADDRESS} unreachable"


class Site:
    """The hosts of an inventory, and the machine that runs Ansible."""

    def __init__(self, directory, boot, mirror):
        self.directory = directory
        self.boot = boot
        self.mirror = mirror
        self.hosts = {}
        self.logs = []
        self.files = {}
        self.key = new_key(directory)

    def add(self, name):
        """Boot a host, and record the arguments of its processes from then on."""
        host = self.hosts[name] = self.boot(name)
        add_sudo_user(host, self.key)
        host.put("/root/sampler", SAMPLER)
        host.run("systemd-run --unit=sampler --property=StandardOutput=file:/run/arguments python3 /root/sampler")
        host.wait_until("systemctl is-active ssh", 20)
        return host

    def build(self, settings=""):
        """Build the package and its installer into dist/."""
        (self.directory / "cdh.toml").write_text(settings + self.mirror)
        environment = {"PYTHONPATH": f"{ROOT}/packaging:{ROOT}", **Workspace().bytecode}
        run([sys.executable, *CDH, "build", "--backend=nfpm"], cwd=self.directory, env=environment, timeout=scaled(300))

    def play(self, *options, code=0):
        """Run the playbook with all output that Ansible has, and return the number of changes by host."""
        deb = max(self.directory.glob("dist/*.deb"))
        argv = ["ansible-playbook", "-vvv", "--diff", "-i", self._write_inventory(), "-e", f"deb={deb}", *options]
        environment = {"ANSIBLE_HOME": str(self.directory / "ansible"), "LC_ALL": "C.UTF-8"}
        done = run([*argv, str(PLAYBOOK)], cwd=self.directory, env=environment, timeout=scaled(900), check=False)
        self.logs.append(done.output)
        (self.directory / f"run-{len(self.logs)}.log").write_text(done.output)
        assert done.returncode == code, done.output[-6000:]
        return {name: int(count) for name, count in re.findall(r"(?m)^(\S+) +: ok=\d+ +changed=(\d+)", done.stdout)}

    def _write_inventory(self):
        """List the newest host of each group first."""
        groups = {"servers": {"hosts": {}}, "clients": {"hosts": {}}}
        for name, host in reversed(self.hosts.items()):
            groups["servers" if "server" in name else "clients"]["hosts"][name] = {"ansible_host": host.address()}
        login = {
            "ansible_user": SUDO_USER,
            "ansible_ssh_private_key_file": str(self.directory / "key"),
            "ansible_ssh_common_args": "-F none -o UserKnownHostsFile=known_hosts -o StrictHostKeyChecking=accept-new",
            "ansible_control_path": "ssh-%%h",
        }
        (self.directory / "hosts.json").write_text(json.dumps({"all": {"children": groups, "vars": login}}))
        return "hosts.json"


@pytest.fixture(scope="module")
def site(lab, upstream, distribution, tmp_path_factory):
    bare = ansible_image(lab.client)
    with_consul = consul_image(lab.client, bare, distribution)
    resolv_conf = f"# managed\nnameserver\t{ADDRESS}\nnameserver {upstream.address}"
    with ExitStack() as stack:
        downloads = stack.enter_context(serving_downloads(lab, tmp_path_factory.mktemp("downloads"), DEFAULT_LABEL))

        def boot(name):
            image = bare if name == "server" else with_consul
            host = stack.enter_context(lab.host(image, name=name, resolv_conf=resolv_conf))
            host.run(KEEP_QUERIES_HERE)
            downloads.introduce(host)
            return host

        made = Site(tmp_path_factory.mktemp("ansible"), boot, downloads.settings)
        made.build()
        for name in ("server", "client"):
            host = made.add(name)
            for path, text in TEMPLATES.items():
                host.put(path, text, mode=0o664)
            host.run(["touch", "--date=2020-01-01", *MANAGED])
            made.files[name] = describe(host, MANAGED)
        yield made


def describe(host, paths):
    """Return the content, time, mode and owner of each file. Consul's own package takes the owner of its files."""
    return {
        path: (
            host.file(path).text,
            host.output(["stat", "-c", "%y %a" if "consul.d" in path else "%y %a %U:%G", path]),
        )
        for path in paths
    }


def assert_untouched(site, name, paths=MANAGED):
    assert describe(site.hosts[name], paths) == {path: site.files[name][path] for path in paths}


def members(site):
    lines = as_root(site.hosts["server"], "consul members -status=alive").stdout.splitlines()[1:]
    return {words[0]: words[3] for words in map(str.split, lines) if words[0] in site.hosts}


def test_the_first_run_makes_a_secure_cluster(site):
    assert all(site.play().values())
    assert members(site) == {"server": "server", "client": "client"}
    server, client = site.hosts["server"], site.hosts["client"]
    assert server.output(f"{NAME} docker-dns status; systemctl is-active docker") == "docker-dns: on\nactive"
    management = {"CONSUL_HTTP_TOKEN": server.file(f"{DIRECTORY}/management.token").text.strip()}
    for host in (server, client):
        host.run("apt-get install --yes curl", seconds=120)
        assert host.output("getent hosts consul.service.consul").split()[0] == server.address()
        ask = f"printenv CONSUL_HTTP_TOKEN | sed 's/^/X-Consul-Token: /' | curl -sSf -H @- {ADDRESS}:8500/v1/agent/self"
        agent = json.loads(host.run(ask, environment=management).stdout)
        config = agent["DebugConfig"]
        assert (config["ACLsEnabled"], config["ACLResolverSettings"]["ACLDefaultPolicy"]) == (True, "deny")
        assert agent["Stats"]["serf_lan"]["encrypted"] == "true"
        rpc = config["TLS"]["InternalRPC"]
        assert (rpc["VerifyOutgoing"], rpc["VerifyServerHostname"]) == (True, True)
        assert rpc["VerifyIncoming"] or host is client
        assert host.output(f"curl -s -o /dev/null -w '%{{http_code}}' {ADDRESS}:8500/v1/acl/tokens") == "403"
        listening = {line.split()[3] for line in host.output("ss -Hlun sport = :53").splitlines()}
        assert listening == {f"{ADDRESS}:53", "127.0.0.1:53"}


@pytest.mark.parametrize("options", [(), ("--check",)])
def test_a_further_run_changes_nothing(site, options):
    assert site.play(*options) == {"server": 0, "client": 0}


def test_a_new_version_and_a_new_setting_take_effect_once(site):
    for name in site.hosts:
        assert_untouched(site, name)
    site.build('[package]\nversion = "9.0"\n')
    client = site.hosts["client"]
    upstream = client.file("/etc/resolv.conf").text.split()[-1]
    options = ("--limit=client", "-e", json.dumps({"host_settings": {"UPSTREAMS": upstream}}))

    assert site.play(*options) == {"client": 4}

    assert client.output(["dpkg-query", "--show", "--showformat=${Version}", NAME]) == "9.0"
    assert f"--server={upstream}" in client.output("ps -o args= -ww -C dnsmasq")
    assert site.play(*options) == {"client": 0}
    assert_untouched(site, "client", [path for path in MANAGED if path != f"/etc/default/{NAME}"])


def test_a_refused_join_shows_its_reason(site):
    host = site.add("late")
    host.put("/etc/consul.d/tokens.json", '{"acl": {"tokens": {"default": "of another cluster"}}}')
    site.play("--limit=late", code=2)
    assert "acl.tokens.default: the cluster decides this; remove it" in site.logs[-1]
    host.run("rm /etc/consul.d/tokens.json")


def test_hosts_that_are_added_join_the_same_cluster(site):
    for name in ("server-2", "server-3"):
        site.add(name)
    site.play("--limit=servers")
    site.play("--limit=late")
    assert members(site) == {name: "server" if "server" in name else "client" for name in site.hosts}
    server = site.hosts["server"]
    server.wait_until(lambda: len(voters(server)) == 3, 60, what="every server votes")
    assert site.play() == dict.fromkeys(site.hosts, 0)


def test_no_token_is_in_an_output_a_journal_or_a_command_line(site):
    secrets = [PREFIX, *site.hosts["server"].output(f"cd {DIRECTORY} && awk 1 *.token gossip.key").split()]
    texts = dict(enumerate(site.logs))
    for name, host in site.hosts.items():
        texts[f"{name}: journal"] = host.output("journalctl --all --output=export | tr -cd '[:print:]\\n'")
        texts[f"{name}: arguments"] = host.file("/run/arguments").text
        assert "ansible.legacy.command" in texts[f"{name}: journal"]
        assert "AnsiballZ_command" not in texts[f"{name}: arguments"]
    assert "join" in texts["late: arguments"].splitlines()
    assert [name for name, text in texts.items() if any(secret in text for secret in secrets)] == []


def test_managed_files_outlast_commands_a_reinstallation_a_boot_and_a_removal(site):
    host = site.hosts["server"]
    for command in ("apply", "set CONSUL_ACCESS=read", "unset HOST_IP", "docker-dns on"):
        host.run(f"{NAME} {command}", seconds=120)
    host.run(f"dpkg --install /var/cache/{NAME}-playbook/*_9.0_all.deb", seconds=180)
    assert_untouched(site, "server")

    reboot(host)
    host.run(KEEP_QUERIES_HERE)
    host.wait_until("getent hosts consul.service.consul", 90)
    host.wait_until(f"! systemctl is-active {NAME}-resolver.service", 30)
    removal = host.run(["apt-get", "remove", "--yes", NAME], seconds=180)

    assert f"/etc/resolv.conf still has nameserver {ADDRESS}" in removal.output
    assert f"/etc/docker/daemon.json:dns: the administrator has set {ADDRESS}" in removal.output
    # The boot of a test host writes /etc/hosts and /etc/resolv.conf anew.
    assert_untouched(site, "server", TEMPLATES)
    assert host.file("/etc/resolv.conf").text == site.files["server"]["/etc/resolv.conf"][0]
