"""Scenario: an image gets the fixes that an archive has published since its base was made, cached or given."""

import dataclasses
import json
import re
from pathlib import Path

import pytest

from consul_docker_host.core.architectures import own_architecture
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import network_environment, run
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.image.bake import copy_over
from consul_docker_host.image.bootstrap import base_of, lay_over
from consul_docker_host.image.disk import place_boot_files, plan_layout, write_disk
from consul_docker_host.image.manifest import read_packages
from consul_docker_host.image.request import read_request
from consul_docker_host.image.root import ENTER_FOREIGN
from consul_docker_host.image.updates import Updates, recorded_date
from consul_docker_host.package.changelog import read_changelog, source_date_epoch
from tests.image.kit import alone, cdh_image, manifest_of, new_machine
from tests.support.debian_archive import build_deb, serving

WORK = Workspace(root=ROOT)
# With this one, the usual base is that of the other scenarios.
EPOCH = source_date_epoch(read_changelog(ROOT / "CHANGELOG.md"))
KERNEL = f"linux-image-cloud-{own_architecture()}"
# As update-grub writes it, a menu names each kernel by its version.
MENU = """set timeout=0
menuentry "Linux {version}" {{
    search --no-floppy --fs-uuid --set=root {root}
    linux /boot/vmlinuz-{version} root=UUID={root} ro console=ttyS0,115200
    initrd /boot/initrd.img-{version}
}}
"""

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600), pytest.mark.needs("root", "mmdebstrap")]


@pytest.fixture(scope="module")
def usual(suite):
    options = {"suite": suite, "format_name": "raw", "size": "3G", "given": "", "mirror": ""}
    return read_request(WORK, **options, preload=[], is_bios=False)


@pytest.fixture(scope="module")
def tiny(usual):
    """Give a base that has little more than apt."""
    with base_of(dataclasses.replace(usual, packages=("apt",)), epoch=EPOCH, fresh=False) as base:
        yield base


@pytest.fixture
def archive(tmp_path):
    with serving(tmp_path / "archive") as archive:
        yield archive


def versions(tree, *names):
    packages = read_packages(tree)
    return [packages[f"{name}:all"].split()[0] for name in names]


def words(capsys):
    return " ".join("".join(capsys.readouterr()).split())


def test_a_cached_base_is_made_again_only_for_an_update(usual, tiny, archive, tmp_path, monkeypatch, capsys):
    security, debian = f"{usual.suite}-security", (tiny / "etc/apt/sources.list").read_text().splitlines()[0]
    request = dataclasses.replace(usual, packages=("planted",), mirrors=(debian, archive.line(security)))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))

    def build(**options):
        with base_of(request, epoch=EPOCH, fresh=False, **options) as base:
            assert list(base.glob("var/lib/apt/lists/*_*")) == []
            said = words(capsys)
            return *versions(base, "planted"), recorded_date(base), "mmdebstrap" in said, "warning" in said

    old, new = (build_deb(tmp_path, "planted", version) for version in "12")
    archive.publish(security, "2024-01-01", old)
    assert build() == ("1", "2024-01-01", True, False)
    archive.requests.clear()
    archive.publish(security, "2024-02-02", old)
    assert build() == ("1", "2024-02-02", False, False)
    assert [path for path in archive.requests if "Packages" in path] == [], "mmdebstrap's lists were not kept"
    archive.publish(security, "2024-03-03", new)
    assert build(cached=True) == ("1", "2024-02-02", False, False)
    archive.failing = "/"
    assert build() == ("1", "2024-02-02", False, True)
    archive.failing = ""
    assert build() == ("2", "2024-03-03", True, False)


@pytest.fixture
def root(tiny, tmp_path):
    with lay_over(tiny, tmp_path / "opened") as opened:
        yield dataclasses.replace(opened, enter=ENTER_FOREIGN)


def inside(root, script):
    """Run lines of shell in a root, with the network, and return their output."""
    argv = [word for word in root.command("sh", "-ec", script) if word != "--net"]
    return run(argv, env={**network_environment(), "DEBIAN_FRONTEND": "noninteractive"}, timeout=1800).stdout


def test_a_host_installs_security_updates_except_for_docker_and_consul(usual, root, archive, tmp_path):
    kept = ("consul", "consul-enterprise", "containerd", "docker-ce", "docker-cli", "docker-compose", "docker.io")
    updated = ("fixed", "runc", "consul-template", "docker-host")
    first, second = ([build_deb(tmp_path, name, version) for name in (*kept, *updated)] for version in "12")
    wanted = {"unattended-upgrades"} & set(usual.packages)
    inside(root, f"apt-get update; apt-get install --yes systemd {' '.join(wanted)}")
    scripts = WORK.packaging / "images"
    copy_over(scripts / "every", root.tree)
    # This small system has no resolver.
    inside(root, (scripts / "base.sh").read_text().replace(" systemd-resolved.service", ""))
    assert inside(root, "systemctl is-enabled apt-daily.timer apt-daily-upgrade.timer || :").split() == ["enabled"] * 2

    security, labels = f"{usual.suite}-security", {"origin": "Debian", "alias": "Debian-Security"}
    (root.tree / "etc/apt/sources.list").write_text(f"{archive.line(security)}\n")
    archive.publish(security, "2024-01-01", *first, **labels)
    inside(root, f"apt-get update; apt-get install {' '.join((*kept, *updated))}")
    archive.publish(security, "2024-02-02", *second, **labels)
    # The services of the two timers run these commands.
    inside(root, "/usr/lib/apt/apt.systemd.daily update; /usr/lib/apt/apt.systemd.daily install")
    assert versions(root.tree, *updated) == ["2"] * len(updated)
    assert versions(root.tree, *kept) == ["1"] * len(kept)
    inside(root, "apt-get upgrade --yes")
    assert versions(root.tree, "docker.io") == ["2"], "the administrator can still upgrade it"


def updates_of(request, **options):
    return Updates(request=dataclasses.replace(request, base=Path("cloud.raw")), epoch=EPOCH, **options)


def test_the_security_updates_of_an_existing_image_are_counted_and_installed(usual, root, archive, tmp_path, capsys):
    names = ("fixed", "superseded", "plain", "held", "grub-planted", "linux-image-planted", "consul", "docker.io")
    first, second = ({name: build_deb(tmp_path, name, version) for name in names} for version in "12")
    sources = root.tree / "etc/apt/sources.list"
    sources.write_text(f"{archive.line('noble')}\n")
    archive.publish("noble", "2024-01-01", *first.values())
    inside(root, f"apt-get update; apt-get install {' '.join(names)}; apt-mark hold held; apt-mark auto fixed")
    counting, installing = (updates_of(usual, is_wanted=is_wanted) for is_wanted in (False, True))
    counting.count(root)
    assert "have no security archive" in words(capsys)

    sources.write_text(f"{archive.line('noble')}\n{archive.line('noble-security')}\n")
    archive.publish("noble", "2024-02-02", second.pop("plain"), build_deb(tmp_path, "superseded", "3"))
    archive.publish("noble-security", "2024-03-03", *second.values())
    counting.install(root)
    counting.count(root)
    assert re.search(r"--base cloud.raw: lacks 7 security updates \(consul, .*\), because of --cached", words(capsys))

    installing.install(root)
    installing.count(root)
    assert versions(root.tree, *names) == ["2", "3", *["1"] * 6]
    remaining = "consul, docker.io, grub-planted, held, linux-image-planted"
    assert f"still lacks the security updates of {remaining}, which" in words(capsys)
    assert "fixed" in inside(root, "apt-mark showauto").split()

    archive.publish("noble-security", "2024-04-04", second["fixed"])
    archive.failing = "/noble-security/"
    installing.install(root)
    installing.count(root)
    assert re.search(r"may lack security fixes, which cannot be counted: .* 503 ", words(capsys))
    with pytest.raises(BuildError, match=r"(?s)--base cloud.raw: cannot install its security updates.* 503 "):
        updates_of(usual, is_wanted=True, needs_archive=True).install(root)
    assert (counting.date, installing.date) == ("", "")

    archive.failing = ""
    counting.count(root)
    assert (counting.date, "warning" in words(capsys)) == ("2024-04-04", False)


@pytest.fixture
def project(tmp_path):
    (tmp_path / "project").mkdir()
    (tmp_path / "project/cdh.toml").touch()
    return tmp_path / "project"


def dated_image(project, *options):
    """Return a new image and its manifest; fail unless that, the report and the output give the same date."""
    done = cdh_image(project, "--no-proof", "--json", *options)
    assert done.returncode == 0, done.output
    report = json.loads(done.stdout)
    image = Path(report["files"][0])
    manifest = json.loads(manifest_of(image).read_text())
    assert f"packages as of {manifest['packages_date']}\n" in done.stderr
    assert report["packages_date"] == manifest["packages_date"]
    return image, manifest


def test_an_image_has_the_date_of_its_base(usual, project):
    _, manifest = dated_image(project, f"--suite={usual.suite}", "--format=tar")
    with base_of(usual, epoch=EPOCH, fresh=False, cached=True) as base:
        assert manifest["packages_date"] == recorded_date(base)


@pytest.fixture
def outdated(usual, tmp_path):
    """Give a disk with the oldest kernel of Debian's archive, that kernel's version, and the newest one."""
    disk, layout = tmp_path / "cloud.raw", plan_layout(usual, "cloud")
    with base_of(usual, epoch=EPOCH, fresh=False) as base, lay_over(base, tmp_path / "opened") as opened:
        root = dataclasses.replace(opened, enter=ENTER_FOREIGN)
        current = inside(root, "linux-version list").strip()
        names = inside(root, "apt-get -qq update; apt-cache pkgnames linux-image- | sort -V")
        old = re.findall(rf"(?m)^linux-image-(\d.*-cloud-{usual.architecture})$", names)[0]
        assert old != current, "the archive has only one kernel"
        build_deb(root.tree / "tmp", KERNEL, "1", f"Depends: linux-image-{old}\n")
        inside(root, f"apt-get -y --allow-downgrades --purge install /tmp/{KERNEL}_1.deb linux-image-{current}-")
        copy_over(WORK.packaging / "images/tree", root.tree)
        place_boot_files(WORK, usual, root.tree, layout)
        (root.tree / "boot/grub/grub.cfg").write_text(MENU.format(version=old, root=layout.root_id))
        write_disk(usual, opened, layout, disk, epoch=EPOCH)
    yield disk, old, current
    disk.unlink()


@pytest.mark.needs("fdisk", "e2fsprogs", "dosfstools", "mtools", "qemu-utils", "qemu-system-x86", "ovmf")
def test_an_existing_image_boots_the_kernel_of_its_update(outdated, project, tmp_path):
    disk, old, current = outdated
    image, manifest = dated_image(project, f"--base={disk}", "--no-compress")
    assert [name for name in (*manifest["files"], *manifest["packages"]) if old in name] == []
    machine = new_machine(image, tmp_path / "machine", name="updated", settings={}, network=alone())
    machine.switch_on()
    try:
        machine.wait_for_console(f"Linux version {current} ")
        machine.wait_for_console("Welcome to")
    finally:
        machine.cut_power()
