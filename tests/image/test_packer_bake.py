"""Scenario: Packer runs the template's provisioners in a guest, and two machines boot from that guest's disk.

The builder `qemu` is a plugin that only `packer init` can fetch. So the test starts the guest itself, and Packer's own
builder `null` logs in. The login, the user data, the sizes and the shutdown command are those of the source `qemu`.
"""

import dataclasses
import json
import re
import shutil

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.image import write_image
from consul_docker_host.image.bake import copy_over
from consul_docker_host.image.boot_test import Machine
from consul_docker_host.image.bootstrap import base_of, lay_over
from consul_docker_host.image.request import own_deb, read_request
from consul_docker_host.image.root import ENTER_FOREIGN
from consul_docker_host.package.changelog import read_changelog, source_date_epoch
from consul_docker_host.testbed.consul import consul_package
from consul_docker_host.testbed.speed import scaled
from tests.image.bakes_kit import (
    PAGE,
    assert_docker_is_set_up,
    assert_sealed,
    assert_two_nodes,
    examples_of,
    plug_in,
    running_cluster,
    unpack,
)
from tests.image.ec2_network import colons
from tests.image.kit import Booted
from tests.support.documented import block_with
from tests.support.machines.kvm import has_kvm
from tests.support.machines.lan import ROUTER, address_of, mac_of, running_lan
from tests.support.programs.conda import PACKER
from tests.support.tested import DIST

pytestmark = [
    pytest.mark.long,
    pytest.mark.timeout(7200),
    pytest.mark.sequence,
    pytest.mark.needs("root", "micromamba"),
]

# With the time of `cdh image`, the stock disk shares its cached system.
EPOCH = source_date_epoch(read_changelog(ROOT / "CHANGELOG.md"))
TEMPLATE = ROOT / "packaging" / "images" / "packer"
# The build machine's place in the private network; its machines later get other addresses.
BUILDER = 3
# Moves Docker and our dependencies from the system into an archive on its disk, which becomes apt's only source.
# What they depend on stays installed, and the debs are not compressed: both save minutes of emulation.
STOCK = """
export DEBIAN_FRONTEND=noninteractive
later='docker.io docker-cli dnsmasq nftables'
apt-get --quiet=2 update
apt-get --quiet=2 purge $later
rm -rf /etc/docker
apt-get --quiet=2 --download-only --no-install-recommends install $later
mkdir /srv/archive
cd /srv/archive
for deb in /var/cache/apt/archives/*.deb; do
    dpkg-deb --raw-extract "$deb" /tmp/deb
    dpkg-deb -Znone --build /tmp/deb .
    rm -r /tmp/deb
done
apt-ftparchive packages . >Packages
rm -f /etc/apt/sources.list.d/*
echo 'deb [trusted=yes] file:/srv/archive ./' >/etc/apt/sources.list
"""
# A second interface, which leads from Packer to the guest's sshd and nowhere else. The port is in QEMU's own network.
SSH_PORT = 2222
SSH_INTERFACE = (
    *("-netdev", f"user,id=ssh,restrict=on,hostfwd=tcp::{SSH_PORT}-:22"),
    *("-device", "virtio-net-pci,netdev=ssh,romfile="),
)
NULL_SOURCE = f"""
source "null" "debian" {{
  ssh_host     = "127.0.0.1"
  ssh_port     = {SSH_PORT}
  ssh_username = local.ssh_username
  ssh_password = local.ssh_password
  ssh_timeout  = local.ssh_timeout
}}
"""
SHUTDOWN = """
  provisioner "shell" {
    inline            = [local.shutdown_command]
    expect_disconnect = true
    skip_clean        = true
  }
}
"""


def write_stock(folder):
    """Return a disk of Debian 13 as a cloud has it: with cloud-init, and without Docker, dnsmasq or Consul."""
    work, image = Workspace(root=ROOT, out=DIST), folder / "stock.qcow2"
    scripts = work.packaging / "images"
    request = read_request(
        work, suite="trixie", format_name="qcow2", size="", given="", preload=[], mirror="", is_bios=True
    )
    (folder / "stock.sh").write_text(f"set -eu\n{STOCK}")
    with base_of(request, epoch=EPOCH, fresh=False) as base, lay_over(base, folder / "opened") as root:
        copy_over(scripts / "tree", root.tree)
        root.step(scripts / "base.sh", epoch=EPOCH)
        online = dataclasses.replace(root, enter=ENTER_FOREIGN)
        online.step(folder / "stock.sh", epoch=EPOCH, is_online=True)
        root.step(scripts / "seal.sh", epoch=EPOCH)
        write_image(work, request, root, image, inputs={"what": "stock"}, epoch=EPOCH)
    return image


def replaced_once(pattern, new, text):
    """Return a text in which the only match of a pattern is replaced."""
    changed, count = re.subn(pattern, new, text, flags=re.DOTALL)
    assert count == 1, pattern
    return changed


def write_project(project):
    """Write a user's project, in whose template the source `null` takes the place of `qemu` and of the clouds."""
    _, examples = examples_of(project)
    (examples / "packer").mkdir(parents=True)
    shutil.copy(TEMPLATE.parent / "seal.sh", examples)
    shutil.copytree(TEMPLATE.parent / "every", examples / "every")
    for name in ("provision.sh", "variables.pkr.hcl"):
        shutil.copy(TEMPLATE / name, examples / "packer")
    # The options of the source become local values.
    qemu = replaced_once('source "qemu" "debian"', "locals", (TEMPLATE / "qemu.pkr.hcl").read_text())
    (examples / "packer/qemu.pkr.hcl").write_text(qemu + NULL_SOURCE)
    build = (TEMPLATE / "build.pkr.hcl").read_text().replace("qemu.debian", "null.debian")
    build = replaced_once(r'sources = \[\s*"source\..*?\]', 'sources = ["source.null.debian"]', build)
    (examples / "packer/build.pkr.hcl").write_text(replaced_once(r"\}\n\Z", SHUTDOWN, build))
    (project / "dist").mkdir()
    for path in (own_deb(Workspace(root=ROOT, out=DIST)), DIST / "install.sh"):
        shutil.copy(path, project / "dist")


def run_packer(project, command, *, before=(), **more):
    """Run a line of shell in the project, with Packer on the PATH and the tests' Consul in the variable `consul`."""
    programs = project / "bin"
    if not programs.exists():
        programs.mkdir()
        (programs / "packer").symlink_to(PACKER.path())
    environment = {"CHECKPOINT_DISABLE": "1", "HOME": str(project), "PKR_VAR_consul": str(consul_package())}
    script = f'PATH="{programs}:$PATH"\n{examples_of(project)[0]}\n{command}'
    return run([*before, "sh", "-ec", script], cwd=project, env=environment, **more)


def new_builder(stock, project, lan):
    """Return the machine that the source `qemu` describes; it is not switched on."""
    console = 'packer console -var "package=$(ls dist/*_all.deb)" "$examples/packer"'
    source = json.loads(run_packer(project, console, stdin="jsonencode(local)").stdout)
    folder = lan.folder / "builder"
    folder.mkdir()
    overlay = ["qemu-img", "create", "-q", "-f", "qcow2", "-b", str(stock), "-F", "qcow2", "disk.qcow2"]
    run([*overlay, source["disk_size"]], cwd=folder)
    run(["mkfs.vfat", "-C", "-n", source["cd_label"], "seed.img", "2048"], cwd=folder)
    for name, text in source["cd_content"].items():
        run(["mcopy", "-i", "seed.img", "-", f"::/{name}"], cwd=folder, stdin=text)
    machine = Machine(architecture="amd64", is_bios=True, is_emulated=not has_kvm(), memory_mib=source["memory"])
    return Booted(name="builder", folder=folder, machine=machine, network=(*plug_in(lan, BUILDER), *SSH_INTERFACE))


def bake(stock, folder):
    """Run the guide's `packer build` against a guest, and return that guest's disk after it has switched itself off."""
    project = folder / "project"
    write_project(project)
    (command,) = re.findall(r"(?m)^packer build .*$", block_with(PAGE, "packer build"))
    with running_lan(folder) as lan:
        builder = new_builder(stock, project, lan)
        builder.switch_on()
        try:
            builder.wait_for_console("Cloud-init", 900)
            beside_qemu = ("nsenter", f"--net=/proc/{builder.handle.pid}/ns/net")
            run([*beside_qemu, "ip", "link", "set", "lo", "up"])
            command = replaced_once(r"-only=\S+", "-only=null.debian -color=false", command)
            done = run_packer(project, command, before=beside_qemu, timeout=scaled(3000), check=False)
            (folder / "packer.log").write_text(done.output)
            assert done.returncode == 0, done.output
            builder.wait_for_its_end(300)
        finally:
            builder.cut_power()
    return builder.folder / "disk.qcow2"


@pytest.fixture(scope="module")
def image(tmp_path_factory):
    """Give the disk that Packer has provisioned."""
    folder = tmp_path_factory.mktemp("packer")
    stock = write_stock(folder)
    disk = bake(stock, folder)
    yield disk
    stock.unlink()
    disk.unlink()


@pytest.fixture(scope="module")
def root(image, tmp_path_factory):
    """Give the files of the disk."""
    return unpack(image, tmp_path_factory.mktemp("files"))


def test_the_disk_has_no_identity_and_nothing_of_the_build_machine(root):
    assert_sealed(root, [address_of(BUILDER), colons(mac_of(BUILDER)), ROUTER])


def test_packer_s_login_is_closed(root):
    assert re.findall(r"(?m)^packer:([^:]*):", (root / "etc/shadow").read_text()) == ["!"]
    assert [path.name for path in root.glob("etc/sudoers.d/*") if "packer" in path.read_text()] == []
    assert list(root.glob("etc/ssh/sshd_config.d/*cloud-init*")) == []


def test_docker_is_set_up_as_in_our_own_image(root):
    assert_docker_is_set_up(root)


def test_two_machines_join_one_cluster_as_two_nodes(image, tmp_path):
    with running_cluster(image, tmp_path, is_bios=True) as (server, client):
        assert_two_nodes(server, client)
