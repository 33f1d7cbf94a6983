"""A real Consul with ACLs as the only server of a member, in a network of its own."""

import contextlib
import json
import os
import subprocess
import uuid
from pathlib import Path

from consul_docker_host.core.workspace import ROOT
from host_program.cluster import acl, manage, store
from host_program.consul import api
from host_program.settings import membership
from tests.host.cluster.member_kit import KEY, as_member, new_host, write
from tests.host.dns_cluster import wait_until
from tests.host.judge import consul_program, start_judge
from tests.support.needs import need

ADDRESS = "169.254.1.1"


def new_tokens():
    return {name: f"{uuid.uuid4()}\n" for name in (*acl.MEMBER_FILES, membership.MANAGEMENT_TOKEN)}


@contextlib.contextmanager
def running_server(host, directory):
    """Run the host's Consul, which knows only the management token. The test is in its network meanwhile."""
    need("root", "iproute2")
    for policy in (ROOT / f"files{acl.POLICY_FILES}").iterdir():
        write(host, f"{acl.POLICY_FILES}/{policy.name}", policy.read_text())
    tokens = dict.fromkeys(("initial_management", "agent"), manage.token(host))
    acls = {"enabled": True, "default_policy": "deny", "tokens": tokens}
    config = directory / "agent.json"
    config.write_text(json.dumps({"datacenter": "east", "acl": acls, "session_ttl_min": "1s"}))
    arguments = ["-dev", f"-client={ADDRESS}", f"-config-file={config}"]
    network = f"ip link set lo up && ip address add {ADDRESS}/32 dev lo"
    judge = start_judge(arguments, directory / "consul.log", network=network, address=ADDRESS)
    with contextlib.ExitStack() as stack:
        stack.callback(judge.end)
        wait_until(lambda: "started" in judge.log.read_text(), "Consul starts")
        outside, inside = (stack.enter_context(Path(each).open("rb")) for each in ("/proc/self/ns/net", judge.network))
        os.setns(inside, os.CLONE_NEWNET)
        stack.callback(os.setns, outside, os.CLONE_NEWNET)
        wait_until(lambda: manage.ask(host, "acl/token/self").is_ok, "a leader")
        wait_until(lambda: manage.ask(host, "catalog/nodes").value, "the node")
        yield judge


def status(host, method, path, document=None, token=""):
    content = json.dumps(document).encode() if document else b""
    return api.fetch(host, path, method=method, token=token, content=content)[0]


def secret_of(host, name):
    return store.read(host, f"{name}.token").strip()


def use_level(host, name):
    """Give requests without a token the rights of a level."""
    manage.call(host, "PUT", "agent/token/default", {"Token": secret_of(host, name)})


def run_consul(host, lines):
    """Run lines of `consul-docker-host consul` by Consul's own program, as root; return their output."""
    script = lines.replace("consul-docker-host consul ", f"{consul_program()} ").replace("@/", f"@{host.root}/")
    variables = {"CONSUL_HTTP_ADDR": f"{ADDRESS}:8500", "CONSUL_HTTP_TOKEN": manage.token(host)}
    return subprocess.check_output(["/bin/sh", "-ec", script], env=variables, text=True)


def new_server(rendered, root):
    """Return a server whose tokens a real Consul accepts."""
    files = new_tokens()
    files[membership.KEYS_TOKEN] = f"{acl.keys_secret(files[membership.OPEN_TOKEN])}\n"
    return as_member(new_host(rendered, root), "server", {**files, membership.CA_KEY: KEY})


def create_former_tokens(host):
    """Create the tokens as release 0.9.0 does: each has only the policy of its name."""
    for name in (*membership.POLICIES, "keys"):
        token = {"SecretID": secret_of(host, name), "Description": f"consul-docker-host: {name}"}
        manage.call(host, "PUT", "acl/token", {**token, "Policies": [acl.policy(host, name)]})


def readable(host, level="keys"):
    """Return which of the prefixes that need a token a container can read at a level."""
    use_level(host, level)
    return [prefix for prefix in ("vault/", "private/") if status(host, "GET", f"kv/{prefix}a") != 403]
