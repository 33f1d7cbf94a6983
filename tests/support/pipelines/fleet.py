"""The hosts to which the rehearsed pipelines deploy the shop, and the settings that turn that job on."""

import base64
import contextlib
import secrets
from dataclasses import dataclass, field

from consul_docker_host.core.run import run
from tests.support.containers.application import ready_with_ssh
from tests.support.documented import replaced
from tests.support.inventory import SUDO_USER, add_sudo_user, new_key
from tests.support.pipelines.shop import IMAGES

# What the manual adds to the inventory. The hosts' Consul is not from a package.
LOGIN = f'"ssh_user": "{SUDO_USER}", "_sudo": True, "ssh_known_hosts_file": "known_hosts", "cdh_consul": "none",'


@dataclass(frozen=True, kw_only=True)
class Fleet:
    """The three hosts of the shop's inventory, and the values of the job's variables."""

    hosts: list
    key: str = field(repr=False)
    secrets: str = field(repr=False)

    def add_to(self, project):
        """Write the hosts into a project's inventory, and their keys beside it."""
        addresses = {f"10.0.0.{number}": host.address() for number, host in enumerate(self.hosts, 1)}
        inventory = project / "fleet.py"
        inventory.write_text(replaced(inventory.read_text(), addresses | {'"ssh_user": "root",': LOGIN}))
        keys = (f"{host.address()} {host.output('cat /etc/ssh/ssh_host_ed25519_key.pub')}\n" for host in self.hosts)
        (project / "known_hosts").write_text("".join(keys))


@contextlib.contextmanager
def running_fleet(lab, upstream, installer, services, directory):
    """Give new hosts, which the machines of the rehearsal reach."""
    image = ready_with_ssh(lab, installer)
    public_key = new_key(directory)
    with contextlib.ExitStack() as stack:
        if services.host.container.attrs["HostConfig"]["NetworkMode"] != "host":
            lab.network.connect(services.host.container)
            stack.callback(lab.network.disconnect, services.host.container)
        names = ("server", "web", "database")
        hosts = [stack.enter_context(lab.host(image, name=name, resolv_conf=upstream.resolv_conf)) for name in names]
        for host in hosts:
            add_sudo_user(host, public_key)
        for host in hosts[1:]:
            host.put("/var/tmp/images.tar", (services.folder / IMAGES).read_bytes())
            host.run("docker load --input /var/tmp/images.tar", seconds=300)
        yield Fleet(hosts=hosts, key=(directory / "key").read_text(), secrets=_packed_secrets(directory))


def _packed_secrets(directory):
    password = f"DB_PASSWORD={secrets.token_hex(16)}\n"
    texts = {
        "db.env": password,
        "shop.env": f"{password}REPORT_TOKEN={secrets.token_hex(16)}\n",
        "registry": "unused\n",
    }
    (directory / "secrets").mkdir(mode=0o700)
    for name, text in texts.items():
        (directory / "secrets" / name).touch(mode=0o600)
        (directory / "secrets" / name).write_text(text)
    run(["tar", "-czf", "secrets.tgz", "secrets"], cwd=directory)
    return base64.encodebytes((directory / "secrets.tgz").read_bytes()).decode()
