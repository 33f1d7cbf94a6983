"""Scenario: a default image with an application runs on two kinds of machine, and survives the upgrade of its loader.

The machine of Proxmox's wizard boots by BIOS, and is the server. Its client boots by Secure Boot from NVMe. Each gets
the kernel, GRUB and shim of the next Debian release, which always has other versions than the image.
"""

import contextlib
import re
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest

from consul_docker_host.core.run import network_environment, run
from consul_docker_host.core.workspace import Workspace
from tests.image.hypervisor import SECURE_NVME, SERIAL_PORT, WIZARD, Guest, mac_text, write_cd
from tests.image.kit import SHOP_TEXT, cdh_image, image_of, write_shop
from tests.support.machines.lan import PRIVATE_ADDRESS, ROUTER, address_of, running_lan

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600), pytest.mark.sequence, pytest.mark.needs("genisoimage")]

NEXT_SUITE = "forky"
UPGRADED = ("linux-image-cloud-amd64", "grub-pc-bin", "grub-efi-amd64-signed", "shim-signed")
# It is not the address that DHCP would give.
STATIC = "10.77.0.99"
# Proxmox writes these two, here for `--ciupgrade 0`.
USER_DATA = """#cloud-config
hostname: {name}
manage_etc_hosts: true
fqdn: {name}.example
ssh_authorized_keys:
  - {key}
chpasswd:
  expire: False
users:
  - default
"""
NETWORK_CONFIG = f"""version: 1
config:
    - type: physical
      name: eth0
      mac_address: '{mac_text(1)}'
      subnets:
      - type: static
        address: '{STATIC}'
        netmask: '255.255.255.0'
        gateway: '{ROUTER}'
    - type: nameserver
      address:
      - '{ROUTER}'
      search:
      - 'example'
"""
SECURE_BOOT = "od -An -j4 -tu1 /sys/firmware/efi/efivars/SecureBoot-*"
# AppArmor compiles all its profiles for a new kernel. Beside that, an emulated udev can need more than systemd's 90 s
# to report the EFI partition and the serial port.
WAIT_FOR_DEVICES = "[Manager]\nDefaultDeviceTimeoutSec=900\n"
# The next kernel's scheduler sets a timer for each slice. Emulated, those interrupts take about half of the processor.
COARSE_TIMERS = 'GRUB_CMDLINE_LINUX="$GRUB_CMDLINE_LINUX highres=off"\n'
BOTH = pytest.mark.parametrize("name", ["wizard", "secure"])


def on_both(site, action):
    with ThreadPoolExecutor() as pool:
        return dict(zip(("wizard", "secure"), pool.map(action, (site.wizard, site.secure)), strict=True))


@pytest.fixture(scope="module")
def image(tmp_path_factory):
    project = tmp_path_factory.mktemp("project")
    write_shop(project)
    done = cdh_image(project, "--no-proof")
    assert done.returncode == 0, done.output
    return image_of(Workspace(own=project))


@pytest.fixture(scope="module")
def site(image, tmp_path_factory):
    """Give both machines after their first boot. The wizard's has no serial port."""
    folder = tmp_path_factory.mktemp("site")
    run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(folder / "key")])
    key = (folder / "key.pub").read_text().strip()
    with running_lan(folder) as lan, contextlib.ExitStack() as stack:
        lan.domain = "example"
        wizard, secure = Guest(folder / "wizard", lan, 1, WIZARD), Guest(folder / "secure", lan, 2, SECURE_NVME)
        for guest, more in ((wizard, {"network-config": NETWORK_CONFIG}), (secure, {})):
            name = guest.folder.name
            data = {"meta-data": f"instance-id: {name}\n", "user-data": USER_DATA.format(name=name, key=key)}
            guest.create(image, data | more)
            stack.callback(guest.cut_power)
        wizard.switch_on()
        secure.switch_on(SERIAL_PORT)
        site = SimpleNamespace(folder=folder, wizard=wizard, secure=secure)
        on_both(site, Guest.wait_for_boot)
        yield site


def test_the_default_disk_is_compressed(image):
    assert image.stat().st_size <= 400 * 2**20


def test_one_machine_boots_by_bios_and_the_other_by_secure_boot(site):
    site.wizard.run("test ! -e /sys/firmware/efi")
    assert site.secure.run(f"{SECURE_BOOT}; findmnt --noheadings --output SOURCE /").split() == ["1", "/dev/nvme0n1p2"]


def test_the_guest_agent_reports_the_static_address(site):
    (eth0,) = [each for each in site.wizard.ask("guest-network-get-interfaces") if each["name"] == "eth0"]
    assert [each["ip-address"] for each in eth0["ip-addresses"] if each["ip-address-type"] == "ipv4"] == [STATIC]


def test_another_host_logs_in_with_the_key(site):
    site.secure.run("install -m 600 /dev/stdin /run/key", stdin=(site.folder / "key").read_text())
    login = f"ssh -q -i /run/key -o StrictHostKeyChecking=accept-new debian@{STATIC}"
    assert site.secure.run(f"{login} sudo hostname") == "wizard"


@BOTH
def test_a_short_name_resolves_by_the_search_domain(site, name):
    guest = getattr(site, name)
    assert guest.run("getent ahostsv4 intranet").split()[0] == PRIVATE_ADDRESS
    assert guest.run("dig +short +search intranet") == PRIVATE_ADDRESS


def assert_shop_serves(site):
    """Fail unless the client finds both instances by name, and gets the page from the other host."""
    both = " ".join(sorted((STATIC, address_of(2))))
    site.secure.wait_until(f'[ "$(dig +short shop.service.consul | sort | xargs)" = "{both}" ]')
    assert site.secure.run(f"curl --fail --silent http://{STATIC}/") == SHOP_TEXT


def test_both_form_a_cluster_that_serves_the_application(site):
    site.wizard.run("consul-docker-host init >/dev/null")
    site.secure.run("consul-docker-host join -", stdin=site.wizard.run("consul-docker-host token 2>/dev/null"))
    assert_shop_serves(site)


@BOTH
def test_no_unit_has_failed_or_restarts_again_and_again(site, name):
    guest = getattr(site, name)
    assert guest.run("systemctl --failed --no-legend") == ""
    assert guest.run("journalctl --boot --quiet --grep 'restart counter is at [3-9]' || :") == ""
    assert guest.run("systemctl show --value --property NRestarts serial-getty@ttyS0") == "0"
    assert guest.run("systemctl is-active serial-getty@ttyS0 || :") == {"wizard": "inactive", "secure": "active"}[name]


@BOTH
def test_the_image_s_own_grub_reads_the_menu_of_a_kernel_upgrade_without_an_error(site, name):
    guest = getattr(site, name)
    guest.run("update-grub")
    loader = guest.read_boot_of_copy(site.folder / f"{name}-copy")
    assert "Loading Linux" in loader
    assert "error" not in loader.lower(), loader


def download_upgrades(guest, folder):
    """Return a CD-ROM with the next release's packages, and with those that they need on this guest."""
    for name in ("lists/partial", "debs/partial"):
        (folder / name).mkdir(parents=True)
    (folder / "status").write_text(guest.run("cat /var/lib/dpkg/status") + "\n")
    archive = guest.run("head -n 1 /etc/apt/sources.list").split()[-3]
    (folder / "sources.list").write_text(f"deb [check-valid-until=no] {archive} {NEXT_SUITE} main\n")
    settings = {
        "Dir::Etc::SourceList": folder / "sources.list",
        "Dir::Etc::SourceParts": "/dev/null",
        "Dir::State::Lists": folder / "lists",
        "Dir::State::Status": folder / "status",
        "Dir::Cache": folder,
        "Dir::Cache::Archives": folder / "debs",
    }
    apt = ["apt-get", "--yes", *(f"--option={key}={value}" for key, value in settings.items())]
    for words in (["update", "--error-on=any"], ["install", "--download-only", "--no-install-recommends", *UPGRADED]):
        run([*apt, *words], env=network_environment(), timeout=600)
    write_cd(folder / "upgrades.iso", "upgrades", folder / "debs")
    return folder / "upgrades.iso"


def versions_of(guest):
    lines = guest.run(f"dpkg-query --show {' '.join(UPGRADED)}").splitlines()
    return {line.split()[0].partition(":")[0]: line.split()[1] for line in lines}


@pytest.fixture(scope="module")
def upgraded(site):
    """Upgrade both machines and boot them again, now both with a serial port; give the versions and apt's output."""
    before = versions_of(site.wizard)
    upgrades = download_upgrades(site.wizard, site.folder / "apt")

    def upgrade(guest):
        guest.mount_cd(upgrades, "upgrades")
        guest.run("cat >/etc/default/grub.d/emulated.cfg", stdin=COARSE_TIMERS)
        output = guest.run("DEBIAN_FRONTEND=noninteractive apt-get install --yes /mnt/*.deb", seconds=1500)
        guest.run("install -D -m 644 /dev/stdin /etc/systemd/system.conf.d/emulated.conf", stdin=WAIT_FOR_DEVICES)
        guest.shut_down()
        return output

    outputs = on_both(site, upgrade)
    for guest in (site.wizard, site.secure):
        guest.switch_on(SERIAL_PORT)
    on_both(site, lambda guest: guest.wait_for_boot(seconds=1200))
    after = versions_of(site.wizard)
    assert [name for name in UPGRADED if after[name] == before[name]] == []
    return SimpleNamespace(versions=after, outputs=outputs)


@BOTH
def test_the_new_grub_boots_the_new_kernel_without_an_error(site, upgraded, name):
    guest = getattr(site, name)
    loader = guest.console().partition("Linux version")[0]
    assert set(re.findall(r"GNU GRUB +version ([\w.+~-]+)", loader)) == {upgraded.versions["grub-pc-bin"]}, loader
    assert "error" not in loader.lower(), loader
    assert not re.search("error:|failed", upgraded.outputs[name]), upgraded.outputs[name]
    assert f"Debian {upgraded.versions['linux-image-cloud-amd64']} " in guest.run("uname -v")


@BOTH
@pytest.mark.usefixtures("upgraded")
def test_the_efi_partition_has_the_new_loaders(site, name):
    guest = getattr(site, name)
    guest.run("cmp /usr/lib/shim/shimx64.efi.signed /boot/efi/EFI/BOOT/BOOTX64.EFI")
    guest.run("cmp /usr/lib/grub/x86_64-efi-signed/grubx64.efi.signed /boot/efi/EFI/BOOT/grubx64.efi")


@BOTH
@pytest.mark.usefixtures("upgraded")
def test_the_serial_console_still_has_the_kernel_cloud_init_and_a_login(site, name):
    console = getattr(site, name).console()
    assert [text for text in ("Linux version", "Cloud-init v.", f"{name} login:") if text not in console] == []


@pytest.mark.usefixtures("upgraded")
def test_the_cluster_serves_again_under_secure_boot(site):
    assert site.secure.run(SECURE_BOOT) == "1"
    # Until the hosts are well again, the catalog may still have the instances of the former boot.
    for guest in (site.wizard, site.secure):
        guest.wait_until("consul-docker-host check")
    assert_shop_serves(site)
