"""Set a test host up as its administrator would: the host's own keys, the package, throwaway secrets."""

# ruff: noqa: S108 - paths of the container

import base64
import ipaddress
import itertools
import json
import os
import shlex
import time
from collections.abc import Callable, Collection, Mapping
from pathlib import Path
from typing import Any

from consul_docker_host.acceptance import SCRIPTS
from consul_docker_host.acceptance.host import CONTAINER, IMAGE, TOKEN_HEADER, WORK, InstalledHost, run_script
from consul_docker_host.core.workspace import PROJECT
from consul_docker_host.testbed import lab, speed
from consul_docker_host.testbed.engine import make_labels
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import UNCONFINED, put_file

# Of a range for documentation (RFC 5737). They exist only inside the test host.
HOST_ADDRESS, GATEWAY = "198.51.100.2", "198.51.100.1"
CLIENT_ADDRESSES = ("198.51.100.3", "198.51.100.4")
RESOLV_CONF = f"nameserver {GATEWAY}\n"
OUTSIDE_NAME, OUTSIDE_ADDRESS = "outside.example", "198.51.100.10"
AGENT_IMAGE = "localhost/cdh-test-consul"
ANONYMOUS = "00000000-0000-0000-0000-000000000002"
READY_SECONDS = 60.0
# How long a name may have a wrong answer, which does not go away as a missing one does.
WRONG_SECONDS = 3.0
# Has the applications that the test runs.
SELECTED = f"{WORK}/selected"
# While it exists, the host runs none of them.
POSTPONED = f"{WORK}/postponed"
INSTALL_SECONDS = 300.0
# `apply` waits up to a minute for Consul, and another one for the applications.
APPLY_SECONDS = 180.0
# The host keys that run the user's commands, or name what only the user's hosts have, with their settings.
SWITCHED_OFF = {
    "JOIN_TOKEN_FILE": ("consul", "join_token_file"),
    "JOIN_TOKEN_COMMAND": ("consul", "join_token_command"),
    "MANAGEMENT_TOKEN_FILE": ("consul", "management_token_file"),
    "BACKUP_DIR": ("backup", "directory"),
    "BACKUP_COMMAND": ("backup", "command"),
    "METRICS_FILE": ("metrics", "file"),
}
# The boot waits for the wire, so that the package finds a network as on a real host.
NETWORK_UNIT = f"""[Unit]
After=network-pre.target
Before=network.target network-online.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -c 'until [ -e /sys/class/net/cdh-link ]; do sleep 0.1; done; exec sh {WORK}/network'
[Install]
WantedBy=multi-user.target
"""


def host_address(settings: Mapping[str, Any]) -> str:
    """Return the address of the server, which is the one that Consul binds to."""
    given = str(settings["consul"]["bind_addr"] or HOST_ADDRESS)
    network = ipaddress.ip_network(given, strict=False)
    return next(str(each) for each in network.hosts() if str(each) != GATEWAY) if "/" in given else given


def client_address(settings: Mapping[str, Any]) -> str:
    """Return the address of the client: the second one of consul.bind_addr if that has two."""
    given, taken = settings["consul"]["bind_addr"], (GATEWAY, host_address(settings))
    offered = ipaddress.ip_network(given, strict=False).hosts() if "/" in given else ()
    return next(each for each in itertools.chain(map(str, offered), CLIENT_ADDRESSES) if each not in taken)


def address_of(host: InstalledHost) -> str:
    """Return the address of a test host."""
    return (client_address if host.role == "client" else host_address)(host.settings)


def token_files(settings: Mapping[str, Any]) -> dict[str, str]:
    """Return the file of each token by its policy; one that the settings leave to the hosts gets a path of ours."""
    if settings["consul"]["acl"] == "off":
        return {}
    named = {name: settings["consul"][f"{name}_token_file"] for name in ("agent", "dns", "services")}
    if settings["registrator"]["enabled"]:
        named["registrator"] = settings["registrator"]["token_file"]
    return {name: path or f"/etc/consul-secrets/{name}.token" for name, path in named.items()}


def secret_files(settings: Mapping[str, Any]) -> set[str]:
    """Return the paths at which throwaway secrets are written."""
    named = (settings["consul"][f"{name}_file"] for name in ("gossip_key", "ca", "cert", "key"))
    return {*filter(None, named), *token_files(settings).values()}


def agent_image(consul_version: str) -> str:
    """Return the name of the agent's image; the host renders the keys of the version in its tag."""
    return f"{AGENT_IMAGE}:{consul_version.partition('+')[0] or '1'}"


def host_keys(settings: Mapping[str, Any], consul_version: str = "") -> dict[str, str]:
    """Return the keys of /etc/default/consul-docker-host that replace what only the user's site has."""
    keys = {"ROLE": "server", "BOOTSTRAP_EXPECT": "1", "RETRY_JOIN": ""}
    if not settings["consul"]["gossip_key_file"]:
        keys["OPEN_GOSSIP"] = "yes"
    keys |= {key: "" for key, (table, name) in SWITCHED_OFF.items() if settings[table][name]}
    if settings["dns"]["upstreams"]:
        keys["UPSTREAMS"] = GATEWAY
    if settings["consul"]["run"] == "container":
        keys["CONSUL_IMAGE"] = agent_image(consul_version)
    if settings["registrator"]["enabled"] and settings["registrator"]["engine"] == "image":
        keys |= {"REGISTRATOR_ENGINE": "native", "REGISTRATOR_OPTIONS": ""}
    named = {settings["registrator"]["token_file"]}
    named |= {value for key, value in settings["consul"].items() if key.endswith("_token_file")}
    tokens = token_files(settings).items()
    return keys | {f"{name.upper()}_TOKEN_FILE": path for name, path in tokens if path not in named}


def keys_of(host: InstalledHost, joining: str = "") -> dict[str, str]:
    """Return `host_keys` for this host's role and cluster; a client outside `init` is ``joining`` that address."""
    keys, consul = host_keys(host.settings, host.subject.consul_version), host.subject.consul
    if host.subject.is_init:
        for key in ("ROLE", "BOOTSTRAP_EXPECT", *(() if consul["retry_join"] else ("RETRY_JOIN",))):
            del keys[key]
        keys.pop("OPEN_GOSSIP", None)
    elif host.role == "client":
        keys |= {"ROLE": "client", "BOOTSTRAP_EXPECT": "", "RETRY_JOIN": joining}
    if host.role == "client":
        if consul["node_name"]:
            keys["NODE_NAME"] = f"{consul['node_name'][:56]}-client"
        if consul["bind_addr"] and address_of(host) in CLIENT_ADDRESSES:
            keys["HOST_IP"] = address_of(host)
    if host.subject.applications:
        selected = host.run(["cat", SELECTED], check=False).stdout
        if selected != ",".join(host.settings["docker"]["applications"]):
            keys["APPLICATIONS"] = selected
    return keys


def write_host_keys(host: InstalledHost, *, without: Collection[str] = (), joining: str = "") -> None:
    """Write the host's settings file."""
    keys = (keys_of(host, joining) | ({"APPLICATIONS": "none"} if host.file(POSTPONED).exists else {})).items()
    host.put(f"/etc/default/{PROJECT}", "".join(f"{key}={value}\n" for key, value in keys if key not in without))


def link(server: Host, client: Host) -> None:
    """Join two hosts by a veth pair. A network of Docker would also lead to this machine."""
    server.container.client.containers.run(
        server.container.attrs["Image"],
        # It has the server's network, and its process 1 is the client's.
        ["ip", "link", "add", "cdh-link", "type", "veth", "peer", "name", "cdh-link", "netns", "1"],
        network_mode=f"container:{server.container.id}",
        pid_mode=f"container:{client.container.id}",
        # The kernel shows the namespaces of a process only to one that has all its capabilities.
        cap_add=client.container.attrs["HostConfig"]["CapAdd"],
        security_opt=list(UNCONFINED),
        labels=make_labels(),
        remove=True,
    )


def _interface(host: InstalledHost) -> str:
    return host.subject.consul.get("bind_interface") or "eth0"


def _network_arguments(host: InstalledHost) -> list[str]:
    others = [address_of(each) for each in host.cluster if each.role != host.role]
    return [address_of(host), GATEWAY, _interface(host), host.role, *others]


def shut_down(client: InstalledHost) -> None:
    """Shut the client down, which destroys its network; its next boot sets up the same one."""
    card = client.file(f"/sys/class/net/{_interface(client)}/address").text.strip()
    before = f"ip link set cdh-link address {card}\nset -- {shlex.join(_network_arguments(client))}\n"
    client.put(f"{WORK}/network", before + (SCRIPTS / "network.sh").read_text())
    client.put("/etc/systemd/system/cdh-test-network.service", NETWORK_UNIT)
    client.run(["systemctl", "enable", "cdh-test-network.service"])
    lab.shut_down(client)


def power_on(server: InstalledHost, client: InstalledHost) -> None:
    """Boot the client after `shut_down`, with a new wire to the site and with the container of `in_container`."""

    def connect() -> None:
        # The kernel may not have removed the former wire yet.
        server.run("ip -n site link delete cdh-link", check=False)
        link(server, client)
        server.run("ip link set cdh-link netns site")
        server.run("ip -n site link set cdh-link master uplink up")

    lab.power_on(client, connect)
    if client.subject.is_deb:
        client.run(["docker", "start", CONTAINER])
    else:
        start_container(client)


def prepare_host(host: InstalledHost, applications: Collection[str] = ()) -> None:
    """Give a booted host its network and its own keys, which select these applications."""
    consul = host.subject.consul
    run_script(host, "network.sh", *_network_arguments(host))
    if host.subject.applications:
        is_all = len(applications) == len(host.subject.applications)
        host.put(SELECTED, "all" if is_all else ",".join(applications) or "none")
    host.put(TOKEN_HEADER, "Accept: */*\n", mode=0o600)
    host.run(["ln", "-s", "/usr/bin/consul", f"{WORK}/consul"])
    write_host_keys(host)
    if consul["run"] == "container":
        run_script(host, "container.sh", "agent", agent_image(host.subject.consul_version), WORK)
    if "primary_datacenter" in consul["extra"]:
        # Only the primary datacenter can bootstrap ACLs.
        host.put("/etc/consul.d/zz-cdh-test.json", json.dumps({"primary_datacenter": consul["datacenter"]}))


def manage(host: InstalledHost, action: str, argument: str) -> None:
    """Install or remove a package."""
    if host.subject.is_deb:
        words = ["apt-get", "--yes", "purge" if action == "remove" else action]
        if host.subject.given_files:
            # One of them may be a dependency's configuration file, which the deploy keeps as well.
            words.append("--option=Dpkg::Options::=--force-confold")
    else:
        words = ["dnf", "--assumeyes", "--setopt=clean_requirements_on_remove=False", action]
    host.run([*words, argument], seconds=INSTALL_SECONDS, environment={"DEBIAN_FRONTEND": "noninteractive"})


def own_files(host: InstalledHost) -> list[str]:
    """Return the paths of the package at which the host had files of its own, sorted."""
    found = host.run(["find", f"/var/lib/{PROJECT}/before", "!", "-type", "d", "-printf", "/%P\\n"], check=False)
    return sorted(found.stdout.splitlines())


def install(host: InstalledHost, package: Path) -> None:
    """Install a package with its dependencies."""
    target = f"/var/tmp/package{package.suffix}"
    put_file(host.container, target, package)
    manage(host, "install", target)


def start(host: InstalledHost) -> None:
    """Start the site's name server, write the secrets, and wait until Consul's names resolve."""
    start_name_server(host)
    _write_keys(host)
    # It reports the missing tokens as a failure, and only a running Consul can create them. An application that fails
    # has a check of its own.
    is_checked = not host.subject.applications
    host.run([PROJECT, "apply"], check=is_checked and not token_files(host.settings), seconds=APPLY_SECONDS)
    use_daemon_dns(host)
    eventually(host, lambda: host.api("/v1/status/leader"), "Consul elects a leader")
    if token_files(host.settings):
        _write_tokens(host)
        host.run([PROJECT, "apply"], check=is_checked, seconds=APPLY_SECONDS)
    await_server_name(host)


def use_daemon_dns(host: InstalledHost) -> None:
    """Restart Docker if the settings put the resolver into daemon.json."""
    if host.subject.is_deb and host.settings["docker"]["dns"] == "daemon":
        host.run([PROJECT, "apply"], check=False, seconds=APPLY_SECONDS)
        host.run(["systemctl", "restart", "docker"])


def await_server_name(host: InstalledHost) -> None:
    """Wait until a host resolves the name of Consul's servers to the server's address."""
    name, address = f"consul.service.{host.subject.consul['domain']}", host_address(host.settings)
    begin = time.monotonic()
    while (answer := host.resolve(name)) != [address]:
        is_lasting = bool(answer) or host.service("dnsmasq").is_failed
        if time.monotonic() - begin > speed.scaled(WRONG_SECONDS if is_lasting else READY_SECONDS / 3):
            raise AssertionError(
                f"{host.name}: {name} should resolve to {address}, but the answer is {' '.join(answer) or 'empty'}; "
                "see bind_addr, advertise_addr and domain in the files of Consul, and the files of dnsmasq"
            )
        time.sleep(0.2)


def start_container(host: InstalledHost) -> None:
    """Start the container of `in_container`, as the manual tells users to start theirs."""
    address = host.subject.link_address
    if not host.subject.is_deb:
        run_script(host, "container.sh", "namespace", address)
        return
    run_script(host, "container.sh", "image", IMAGE)
    dns = [] if host.settings["docker"]["dns"] == "daemon" else ["--dns", address]
    docker_run(host, CONTAINER, *dns, "--env-file", f"/etc/{PROJECT}/container.env")


def docker_run(host: InstalledHost, name: str, *options: str) -> None:
    """Start a container that has the host's programs and does nothing."""
    fixed = ["docker", "run", "--detach", "--name", name, "--stop-signal", "KILL", "--volume", "/usr:/usr:ro"]
    host.run([*fixed, *options, IMAGE, "sleep", "infinity"])


def eventually(host: InstalledHost, condition: Callable[[], object], what: str, seconds: float = READY_SECONDS) -> None:
    """Wait until a condition is true; while one of its commands fails, it is not."""
    last = ""

    def is_met() -> bool:
        nonlocal last
        try:
            return bool(condition())
        except AssertionError as error:
            last = str(error)
            return False

    try:
        host.wait_until(is_met, seconds, what=what)
    except AssertionError as error:
        raise AssertionError(f"{error}{last}") from None


def start_name_server(host: InstalledHost) -> None:
    """Start the name server of the site, which runs on the server."""
    # Under another name, so that nothing takes it for the host's own dnsmasq.
    host.run(["cp", "/usr/sbin/dnsmasq", f"{WORK}/site-dns"])
    unit = ["systemd-run", "--unit=cdh-test-site", "--property=NetworkNamespacePath=/run/netns/site"]
    options = ["--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--local=/#/"]
    host.run([*unit, f"{WORK}/site-dns", *options, f"--host-record={OUTSIDE_NAME},{OUTSIDE_ADDRESS}"])


def write_secrets(host: InstalledHost, texts: Mapping[str, str]) -> None:
    """Write files that Consul may read."""
    for path, text in texts.items():
        host.put(path, text, mode=0o640)
    # An agent in a container gets its account at its first start.
    host.run(["chgrp", "consul", *texts], check=host.subject.consul["run"] == "package")


def _write_keys(host: InstalledHost) -> None:
    consul, texts = host.subject.consul, {}
    if consul["gossip_key_file"]:
        texts[consul["gossip_key_file"]] = base64.b64encode(os.urandom(32)).decode() + "\n"
    if consul["ca_file"]:
        run_script(host, "certificates.sh", WORK, consul["datacenter"], consul["domain"])
        # Settings may name one file for several of them.
        for name in ("cert", "key", "ca"):
            path = consul[f"{name}_file"]
            texts[path] = texts.get(path, "") + host.file(f"{WORK}/{name}.pem").text
    if texts:
        write_secrets(host, texts)


def _write_tokens(host: InstalledHost) -> None:
    def bootstrap() -> bool:
        token = json.loads(host.output([PROJECT, "consul", "acl", "bootstrap", "-format=json"]))["SecretID"]
        host.put(TOKEN_HEADER, f"X-Consul-Token: {token}\n", mode=0o600)
        return True

    eventually(host, bootstrap, "ACLs can be bootstrapped")
    policies: dict[str, list[dict[str, str]]] = {}
    for name, path in token_files(host.settings).items():
        rules = host.file(f"/usr/share/{PROJECT}/policies/{name}.hcl").text
        host.api("/v1/acl/policy", method="PUT", data={"Name": name, "Rules": rules})
        policies.setdefault(path, []).append({"Name": name})
    if not host.subject.limits.has_dns_token:
        # The manual asks the same of a cluster with this Consul.
        host.api(f"/v1/acl/token/{ANONYMOUS}", method="PUT", data={"Policies": [{"Name": "dns"}]})
    tokens = {path: host.api("/v1/acl/token", method="PUT", data={"Policies": own}) for path, own in policies.items()}
    write_secrets(host, {path: f"{token['SecretID']}\n" for path, token in tokens.items()})
