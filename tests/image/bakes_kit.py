"""Tests for a disk that another tool has baked: what it must not contain, and two machines that boot from it."""

import contextlib
import json
import re

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from tests.image.ec2_network import AGENT, Instance, colons
from tests.image.kit import new_machine
from tests.support.documented import block_with
from tests.support.machines.lan import address_of, mac_of, running_lan
from tests.support.user_data import settings

PAGE = ROOT / "docs" / "examples" / "other-images.md"
# Each machine must create these for itself.
OWN_FILES = (
    *("etc/hostname", "etc/ssh/ssh_host_*", "etc/consul-docker-host/cluster", "opt/consul/*", "var/lib/cloud/*"),
    *("var/lib/dbus/machine-id", "var/lib/docker/engine-id", "var/lib/systemd/random-seed", "var/log/journal/*"),
    *("var/lib/consul-docker-host/identity.json", "var/lib/consul-docker-host/quick-boot"),
)
BOOT_SECONDS = 1200
DISK_GIB = 12
# systemd-boot adds this to the kernel's command line. Emulated, mkosi's initrd may need over 90 s to find the root.
SLOW_DEVICES = "type=11,value=io.systemd.boot.kernel-cmdline-extra=systemd.default_device_timeout_sec=900"
IDENTITY = {
    "name": "hostname",
    "node ID": "cat /opt/consul/node-id",
    "machine ID": "cat /etc/machine-id",
    "host key": "cut -d ' ' -f 2 /etc/ssh/ssh_host_ed25519_key.pub",
    "Docker's ID": "cat /var/lib/docker/engine-id",
}


def examples_of(project):
    """Return the line of the guide that sets `examples`, and the directory that it names in a project."""
    (line,) = re.findall(r"(?m)^examples=.*$", block_with(PAGE, "git clone"))
    return line, project / line.partition("=")[2]


def unpack(image, folder):
    """Copy the variable parts of a disk's root, which is its largest partition, into a directory."""
    raw, root = folder / "disk.raw", folder / "root"
    run(["qemu-img", "convert", "-O", "raw", str(image), str(raw)], timeout=600)
    partitions = json.loads(run(["sfdisk", "--json", str(raw)]).stdout)["partitiontable"]["partitions"]
    offset = max(partitions, key=lambda partition: partition["size"])["start"] * 512
    root.mkdir()
    run(["debugfs", "-R", f"rdump /etc /home /opt /root /var {root}", f"{raw}?offset={offset}"], timeout=600)
    raw.unlink()
    return root


def assert_sealed(root, traces):
    """Fail if a root has a machine's own files, or one of the build machine's ``traces`` outside a comment."""
    assert (root / "etc/machine-id").read_text() == ""
    assert [str(path.relative_to(root)) for pattern in OWN_FILES for path in root.glob(pattern)] == []
    pattern = rf"^[^#]*\b({'|'.join(map(re.escape, traces))})\b"
    found = run(["grep", "--recursive", "--files-with-matches", "--extended-regexp", pattern], cwd=root, check=False)
    assert (found.returncode, found.output) == (1, "")


def assert_docker_is_set_up(root):
    """Fail unless containers get Consul's names, and a limit for their logs."""
    daemon = json.loads((root / "etc/docker/daemon.json").read_text())
    assert (daemon["dns"], daemon["log-opts"]["max-size"]) == (["169.254.1.1"], "10m")


def plug_in(lan, number):
    """Return QEMU's arguments for an interface in the private network."""
    return (
        "-netdev",
        lan.netdev(number),
        "-device",
        f"virtio-net-pci,netdev=lan,mac={colons(mac_of(number))},romfile=",
    )


def new_instance(image, lan, number, lines, *, is_bios):
    """Return a machine whose user data writes these settings, and in which the test can run commands; it is off."""
    name = f"host{number}"
    folder = lan.folder / name
    devices = (
        *plug_in(lan, number),
        *("-smbios", SLOW_DEVICES),
        *("-chardev", f"socket,id=commands,path={folder / 'commands'},server=on,wait=off"),
        *("-device", "virtio-serial-pci", "-device", "virtserialport,chardev=commands,name=commands"),
    )
    agent = ["systemd-run", "--no-block", "--property=DefaultDependencies=no", "python3", "-c", AGENT]
    config = settings(lines) | {"bootcmd": [agent]}
    machine = new_machine(
        image, folder, name=name, settings={}, network=devices, is_bios=is_bios, user_data=[config], wait_seconds=900
    )
    # new_machine's copy is smaller than Packer's disk, whose end a resize would replace with zeros.
    backing = ("-b", str(image), "-F", image.suffix.removeprefix("."))
    run(["qemu-img", "create", "-q", "-f", "qcow2", *backing, str(folder / "disk.qcow2"), f"{DISK_GIB}G"])
    return Instance(name, address_of(number), machine)


@contextlib.contextmanager
def running_cluster(image, folder, *, is_bios):
    """Give a server and a client that were switched on a moment ago, each with a copy of the disk."""
    with running_lan(folder) as lan, contextlib.ExitStack() as stack:
        lan.lease = 24 * 3600
        server = new_instance(image, lan, 1, "ROLE=server\nBOOTSTRAP_EXPECT=1\nOPEN_GOSSIP=yes\n", is_bios=is_bios)
        client = new_instance(image, lan, 2, f"RETRY_JOIN={server.address}\nOPEN_GOSSIP=yes\n", is_bios=is_bios)
        for instance in (server, client):
            stack.callback(instance.machine.cut_power)
            instance.machine.switch_on()
        yield server, client


def assert_two_nodes(server, client):
    """Fail unless both machines are healthy members of one cluster, share no identity, and use their whole disks."""
    for instance in (server, client):
        assert instance.machine.wait_for_boot(1, BOOT_SECONDS)["state"] == "ok", instance.machine.report()
        assert int(instance.run("df --output=size --block-size=1G / | tail -n 1")) > DISK_GIB - 2
    one, other = ({what: each.run(command) for what, command in IDENTITY.items()} for each in (server, client))
    assert [what for what in IDENTITY if one[what] == other[what]] == []
    listed = server.run("consul catalog nodes -detailed -http-addr=169.254.1.1:8500").splitlines()[1:]
    assert sorted(line.split()[:3] for line in listed) == [
        ["host1", one["node ID"], server.address],
        ["host2", other["node ID"], client.address],
    ]
