"""An inventory of pyinfra's as an operator keeps one: servers, clients, and what all of them share in group_data/."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from consul_docker_host.core.run import run

Hosts = Mapping[str, Mapping[str, Any]]
SUDO_USER = "deploy"
ADD_SUDO_USER = f"""useradd --create-home --shell /bin/bash --password '*' {SUDO_USER}
install -d -o {SUDO_USER} -m 700 ~{SUDO_USER}/.ssh
echo '{SUDO_USER} ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/{SUDO_USER}
"""


def new_key(folder: Path) -> str:
    """Make the operator's key in the folder and return what the hosts are to trust."""
    run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(folder / "key")])
    return (folder / "key.pub").read_text()


def add_sudo_user(host: Any, key: str) -> None:
    """Give a host a user with sudo, who logs in with this public key."""
    host.run(["sh", "-ec", ADD_SUDO_USER])
    host.put(f"/home/{SUDO_USER}/.ssh/authorized_keys", key)


def write_ssh_config(directory: Path, **data: Any) -> None:
    """Let ssh and pyinfra log in as root with the directory's key, and give all hosts this further data."""
    config = directory / "ssh_config"
    config.write_text(
        f"User root\nIdentityFile {directory}/key\n"
        f"UserKnownHostsFile {directory}/known_hosts\nStrictHostKeyChecking accept-new\n"
    )
    write_group_data(directory, {"ssh_config_file": str(config), **data})


def write_group_data(directory: Path, data: Mapping[str, Any]) -> None:
    """Write the data of all hosts."""
    (directory / "group_data").mkdir(exist_ok=True)
    (directory / "group_data" / "all.py").write_text("".join(f"{key} = {value!r}\n" for key, value in data.items()))


def write_inventory(folder: Path, *, servers: Hosts, clients: Hosts, shared: Mapping[str, Any], packages: Path) -> Path:
    """Write the hosts with their own data, and the data of all; return the inventory's path."""
    base = {
        "ssh_user": "root",
        "ssh_key": str(folder / "key"),
        "ssh_known_hosts_file": str(folder / "known_hosts"),
        "ssh_strict_host_key_checking": "accept-new",
        "cdh_packages": str(packages),
        **shared,
    }
    role = {"cdh_role": "server", "cdh_bootstrap_expect": len(servers)}
    role["cdh_secure_cluster"] = shared.get("cdh_secure_cluster", False)
    write_group_data(folder, base)
    inventory = folder / "fleet.py"
    inventory.write_text(
        f"servers = ({[(name, dict(data)) for name, data in servers.items()]!r}, {role!r})\n"
        f"clients = {[(name, dict(data)) for name, data in clients.items()]!r}\n"
    )
    return inventory
