"""How long three bare hosts take to become a cluster, with `cdh deploy` and by hand; `./inv bench.setup` runs this.

By hand, ssh follows the README's quick start on one host after the other. Each contender gets new hosts in each round.
"""

import sys
import time
from contextlib import ExitStack
from functools import partial

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.testbed.consul_binary import VERSION
from tests.deploy.kit import CDH
from tests.support.containers import bare
from tests.support.figures import OWN, compare, in_turn, tell
from tests.support.inventory import new_key, write_ssh_config
from tests.support.packages import NAME

BY_HAND = "`install.sh`, `init` and `join` over ssh"
GOAL = 1.2
HOSTS = ("server", "client-1", "client-2")


def cdh(project, *arguments):
    environment = {"PYTHONPATH": f"{ROOT}/packaging:{ROOT}", **Workspace().bytecode}
    return run([sys.executable, *CDH, *arguments], cwd=project, env=environment, timeout=900).stdout


def ssh(project, address, command, stdin=""):
    return run(["ssh", "-F", "ssh_config", address, command], cwd=project, stdin=stdin, timeout=900).stdout


def by_deploy(project, server, *clients):
    """Write an inventory, and return the seconds of its first deploy."""
    (project / "fleet.py").unlink(missing_ok=True)
    cdh(project, "deploy.init", f"--servers={server}", f"--clients={','.join(clients)}")
    begin = time.monotonic()
    print(cdh(project, "deploy", "--inventory=fleet.py"))
    return time.monotonic() - begin


def by_hand(project, server, *clients):
    """Return the seconds of the quick start."""
    (package,) = project.glob("dist/*.deb")

    def install(address, command, stdin=""):
        run(["scp", "-F", "ssh_config", "dist/install.sh", str(package), f"{address}:"], cwd=project)
        return ssh(project, address, f"sh install.sh </dev/null >&2 && {command}", stdin)

    begin = time.monotonic()
    token = install(server, f"{NAME} init >&2 && {NAME} token")
    for client in clients:
        install(client, f"{NAME} join -", token)
    return time.monotonic() - begin


def assert_cluster(hosts):
    """Assert that all hosts are healthy members, on which Docker runs."""
    members = hosts[0].output(f"{NAME} consul members -status=alive")
    for host in hosts:
        assert f"{host.address()}:8301" in members
        host.wait_until(f"docker info && {NAME} check", 60)


@pytest.mark.timeout(3600)
def test_a_first_deploy_beside_the_quick_start(lab, upstream, tmp_path_factory, rounds):
    project = tmp_path_factory.mktemp("project")
    image, key = bare.bare_image(lab.client), new_key(project)
    write_ssh_config(project)

    def on_new_hosts(set_up):
        (project / "known_hosts").unlink(missing_ok=True)
        with ExitStack() as stack:
            new = partial(lab.host, image, resolv_conf=upstream.resolv_conf)
            hosts = [stack.enter_context(new(name=name)) for name in HOSTS]
            for host in hosts:
                downloads.introduce(host)
                host.put("/root/.ssh/authorized_keys", key, mode=0o600)
                assert ssh(project, host.address(), bare.PROGRAMS) == ""
            seconds = set_up(project, *(host.address() for host in hosts))
            assert_cluster(hosts)
        return seconds

    with bare.serving_downloads(lab, tmp_path_factory.mktemp("downloads")) as downloads:
        (project / "cdh.toml").write_text(f'[consul]\nversion = "{VERSION}"\n{downloads.settings}')
        cdh(project, "build")
        jobs = {OWN: partial(on_new_hosts, by_deploy), BY_HAND: partial(on_new_hosts, by_hand)}
        seconds = in_turn(rounds, "three bare hosts", jobs)
    compare("Seconds from three bare hosts to a cluster", seconds)
    tell(f"the first `cdh deploy` / {BY_HAND}", f"{seconds[OWN] / seconds[BY_HAND]:.2f}", f"<= {GOAL}")
