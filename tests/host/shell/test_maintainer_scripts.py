"""The maintainer scripts run as root among other users: in Consul's directory, and beside what anybody may open."""

import hashlib
import os
import re
import shutil
from pathlib import Path

import pytest

from consul_docker_host.core.run import Result, run
from consul_docker_host.core.workspace import ROOT
from tests.host.conftest import needs_root
from tests.unit.kit import fake_program, path_with

pytestmark = pytest.mark.needs("root")

SCRIPTS = ROOT / "packaging/scripts"
CHROOT = ROOT / "files/usr/lib/consul-docker-host/shell/chroot.sh"
FILE = "etc/consul.d/service.json"
BEFORE = "var/lib/consul-docker-host/before"
CONSUL = 4242


def function(script: str, *names: str) -> str:
    """Return functions of a maintainer script."""
    text = (SCRIPTS / script).read_text()
    found = [re.search(rf"^{name}\(\) \{{\n.*?^\}}\n", text, re.MULTILINE | re.DOTALL) for name in names]
    return "".join(match[0] for match in found if match)


@pytest.fixture
def root(tmp_path: Path) -> Path:
    """Give a host's root with Consul's directory, the packaged file in it, and a file that only root may change."""
    folder = tmp_path / "root"
    for name, text in {FILE: "packaged\n", f"{BEFORE}/{FILE}": "of consul\n", "etc/shadow": "of root\n"}.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    (folder / "etc/shadow").chmod(0o600)
    (folder / "etc/dnsmasq.d").mkdir()
    for path in (folder / "etc/consul.d", folder / BEFORE / FILE):
        os.chown(path, CONSUL, CONSUL)
    return folder


def call(root: Path, script: str, name: str, *more: str) -> Result:
    """Call a function of a script for the root, with the attacker's programs first on PATH."""
    functions = f". {CHROOT}\n" + function("lifecycle/overlay-has.sh", "overlay_has")
    functions += function(script, *more, name.split(maxsplit=1)[0])
    lines = f"{functions}\nstate=$root/var/lib/consul-docker-host\n{name}"
    environment = {"PATH": path_with(root.parent / "bin"), "root": str(root)}
    return run(["timeout", "-k", "1", "10", "sh", "-euc", lines], env=environment)


def plant(root: Path, program: str, target: str, place: str = FILE, *, is_first: bool = False) -> None:
    """Let the attacker put a link into a file's place just after a program has run, or just before."""
    real = f'{shutil.which(program)} "$@"'
    link = f"ln -sfn {root}/{target} {root}/{place}"
    after = f"code=0\n{real} || code=$?\n{link}\nexit $code"
    fake_program(root.parent / "bin", program, f"{link}\n{real}" if is_first else after)


@needs_root
def test_a_kept_file_is_written_through_no_link(root: Path) -> None:
    plant(root, "mv", "etc/shadow")
    call(root, "deb/postinst", "keep_own_files before", "keep_own_file")
    assert (root / "etc/shadow").read_text() == "of root\n"
    assert (root / "etc/shadow").stat().st_uid == 0
    assert ((root / FILE).is_symlink(), (root / FILE).read_text()) == (False, "of consul\n")


@needs_root
def test_a_kept_file_is_moved_into_no_directory(root: Path) -> None:
    plant(root, "cmp", "etc/dnsmasq.d", f"{FILE}.dpkg-dist")
    call(root, "deb/postinst", "keep_own_files before", "keep_own_file")
    assert list((root / "etc/dnsmasq.d").iterdir()) == []


@needs_root
def test_the_differences_show_no_file_of_root(root: Path) -> None:
    """They are in the log of apt as well."""
    plant(root, "diff", "etc/shadow", f"{FILE}.dpkg-dist", is_first=True)
    (root / BEFORE / FILE).write_text("of consul \x1b]0;x\x07\n")
    output = call(root, "deb/postinst", "keep_own_files before", "keep_own_file").stdout
    assert "of root" not in output
    assert "packaged" in output
    assert "\x1b" not in output


@needs_root
def test_a_former_file_is_moved_into_no_directory(root: Path) -> None:
    """The purge restores it, and dnsmasq runs what a file in its directory names."""
    (root / FILE).unlink()
    (root / BEFORE / FILE.replace("service", "other")).write_text("")
    plant(root, "mkdir", "etc/dnsmasq.d")
    done = call(root, "deb/postrm", "restore_former_files || echo refused")
    # GNU's mv replaces the link, and Rust's refuses to.
    assert not done.output or "cannot overwrite directory" in done.stderr
    assert list((root / "etc/dnsmasq.d").iterdir()) == []


def test_consuls_files_of_an_earlier_version_are_removed_unless_somebody_has_changed_them(root: Path) -> None:
    """Consul would read them after the administrator's own, and take their datacenter and address."""
    names = [f"/etc/consul.d/{name}.json" for name in ("agent", "interfaces", "site")]
    for name in names:
        (root / name[1:]).write_text("{}\n")
    digest = hashlib.md5(b"{}\n", usedforsecurity=False).hexdigest()
    sums = "".join(f" {name} {digest} obsolete\\n" for name in names)
    fake_program(root.parent / "bin", "dpkg-query", f"printf '{sums}'")
    (root / names[1][1:]).write_text('{"datacenter": "eu-1"}\n')
    call(root, "lifecycle/deb-former-files.sh", "put_former_files_aside consul-docker-host")
    assert [(root / name[1:]).exists() for name in names] == [False, True, True]


@pytest.mark.parametrize("is_masked", [True, False])
@pytest.mark.parametrize("is_ours", [True, False])
def test_only_a_mask_of_our_own_former_registrar_is_copied(tmp_path, is_ours, is_masked):
    shipped, own = tmp_path / "usr/lib/systemd/system", tmp_path / "etc/systemd/system"
    for directory in (shipped, own):
        directory.mkdir(parents=True)
    program = "/usr/lib/consul-docker-host/registrator" if is_ours else "/usr/bin/registrator"
    (shipped / "registrator.service").write_text(f"[Service]\nExecStart={program} run\n")
    if is_masked:
        (own / "registrator.service").symlink_to("/dev/null")
    # An interrupted upgrade is repeated.
    for _ in range(2):
        output = call(tmp_path, "lifecycle/before-installation.sh", "follow_former_registrar").output
    assert (own / "consul-docker-host-registrator.service").is_char_device() is (is_ours and is_masked)
    assert bool(output.strip()) is is_ours


def test_a_link_of_the_administrators_is_kept_and_restored(root: Path) -> None:
    (root / BEFORE / FILE).unlink()
    (root / BEFORE / FILE).symlink_to("/srv/site/service.json")
    call(root, "deb/postinst", "keep_own_files before", "keep_own_file")
    assert (root / FILE).readlink() == Path("/srv/site/service.json")
    assert (root / f"{FILE}.dpkg-dist").read_text() == "packaged\n"
    (root / FILE).unlink()
    call(root, "deb/postrm", "restore_former_files")
    assert (root / FILE).readlink() == Path("/srv/site/service.json")


def test_the_search_for_consuls_data_ends(root: Path) -> None:
    os.mkfifo(root / "etc/consul.d/pipe.hcl")
    # The pattern names more files than any host could list.
    (root / "etc/consul.d/a.hcl").write_text(f'data_dir = "{"/*" * 12}"\ndata_dir = "/srv/data"\n')
    (root / "srv/data").mkdir(parents=True)
    (root / "srv/data/node-id").write_text("")
    call(root, "lifecycle/before-installation.sh", "has_data", "data_directories")


# The fields of the kernel's table: address and port, state, and the user of the program.
LISTENER = "0: {} 00000000:0000 0A 00000000:00000000 00:00000000 00000000 {} 0 1 1 0 100 0 0 10 0\n"


def test_a_port_that_a_person_has_opened_is_not_consuls(root: Path) -> None:
    """With it, an API at 127.0.0.1 would count as one that containers reach already, and open to them."""
    (root / "proc/net").mkdir(parents=True)
    listeners = LISTENER.format("0100007F:2134", 990) + LISTENER.format("00000000:2135", 1000)
    (root / "proc/net/tcp").write_text(listeners + LISTENER.format("00000000:2135", 65534))
    assert call(root, "lifecycle/before-installation.sh", "api_listeners").stdout == "0100007F:2134\n"


MODULE = "usr/share/consul-docker-host/consul-docker-host.cil"
LISTED = 'case "$*" in *-l) [ ! -e "$0.list" ] || cat "$0.list" ;; *) echo "$*" >>"$0.log" ;; esac'


@pytest.fixture
def policy(root: Path) -> Path:
    """Give the log of semodule on a host that has SELinux's policy."""
    for name, text in {"etc/selinux/config": "SELINUXTYPE=default\n", MODULE: "; 1\n"}.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    fake_program(root.parent / "bin", "semodule", LISTED)
    (root.parent / "bin/semodule.log").write_text("")
    return root.parent / "bin/semodule.log"


def extend(root: Path) -> str:
    return call(root, "lifecycle/after-installation.sh", "extend_policy").output


def test_selinuxs_policy_is_extended_once_for_each_text(root: Path, policy: Path) -> None:
    installed = f"-n -p {root} -i {root}/{MODULE}\n"
    extend(root)
    assert policy.read_text() == installed
    policy.with_suffix(".list").write_text("consul\nconsul-docker-host\n")
    extend(root)
    assert policy.read_text() == installed
    (root / MODULE).write_text("; 2\n")
    extend(root)
    assert policy.read_text() == installed * 2


def test_a_module_that_somebody_has_removed_is_installed_again(root: Path, policy: Path) -> None:
    extend(root)
    policy.with_suffix(".list").write_text("consul\n")
    extend(root)
    assert policy.read_text().count(" -i ") == 2


def test_a_host_without_selinuxs_policy_starts_no_semodule(root: Path, policy: Path) -> None:
    (root / "etc/selinux/config").unlink()
    assert extend(root) == ""
    assert policy.read_text() == ""


def test_a_policy_that_takes_no_module_is_reported_with_the_remedy(root: Path, policy: Path) -> None:
    fake_program(policy.parent, "semodule", "echo 'Failed to resolve' >&2; exit 1")
    assert f"Failed to resolve; to try again: semodule -i {root}/{MODULE}" in extend(root)


def test_a_removal_gives_selinuxs_policy_back(root: Path, policy: Path) -> None:
    extend(root)
    call(root, "lifecycle/after-removal.sh", "forget_policy")
    call(root, "lifecycle/after-removal.sh", "forget_policy")
    assert policy.read_text().splitlines()[1:] == [f"-n -p {root} -r consul-docker-host"]


@pytest.mark.parametrize("note", ["everywhere-server", "loopback-server"])
def test_a_repeated_removal_still_disables_a_dnsmasq_in_another_name_servers_way(root, note):
    (root / "var/lib/consul-docker-host" / note).write_text("unbound.service\n")
    (root / "etc/dnsmasq.conf").write_text("cache-size=1000\n")
    fake_program(root.parent / "bin", "systemctl", f'echo "$*" >>{root}/calls')
    environment = {"PATH": path_with(root.parent / "bin"), "root": str(root)}
    for steps in ("remove_leftovers", "remove_leftovers; stop_dnsmasq remedy"):
        run(["sh", "-euc", f". {CHROOT}; . {SCRIPTS}/lifecycle/after-removal.sh; {steps}"], env=environment)
    assert (root / "calls").read_text().splitlines()[-1] == "disable --now dnsmasq.service"


def test_an_upgrade_merges_the_saved_copies_of_earlier_releases(root: Path) -> None:
    state = root / "var/lib/consul-docker-host"
    former = ("rendered/whole", "dns/dnsmasq.env", "dns/resolver.mode", "boot/files", "boot/dnsmasq/dnsmasq.env")
    for name in former:
        (state / name).parent.mkdir(parents=True, exist_ok=True)
        (state / name).write_text(name)
    for _ in range(2):
        call(root, "lifecycle/after-installation.sh", "update_saved_copy")
        assert sorted(path.read_text() for path in (state / "rendered").iterdir()) == sorted(former[:3])
        assert sorted(path.name for path in state.iterdir()) == ["before", "rendered"]


@needs_root
def test_a_file_with_the_packaged_content_keeps_its_owner_mode_and_time(root: Path) -> None:
    own = root / BEFORE / FILE
    own.write_text("packaged\n")
    own.chmod(0o640)
    os.utime(own, (1, 1))
    assert call(root, "deb/postinst", "keep_own_files before", "keep_own_file").output == ""
    found = (root / FILE).stat()
    assert (found.st_uid, found.st_mode & 0o777, found.st_mtime) == (CONSUL, 0o640, 1)
    assert not (root / f"{FILE}.dpkg-dist").exists()
