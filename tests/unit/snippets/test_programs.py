"""The installer of Docker and Consul, with real gpg and curl, fake package managers, and a directory for /."""

import shutil
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from consul_docker_host.core.run import Result, run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.snippets.installer import repository_installer
from consul_docker_host.snippets.programs import assignments, consul_values, parts, programs_script, unused_parts
from tests.repository.site import fingerprints, gpg
from tests.support.needs import need
from tests.unit.kit import fake_program

SCRIPTS = ROOT / "packaging" / "cloud-init"
USUAL = ("sh", "mktemp", "rm", "cat", "grep", "awk", "install", "curl", "gpg", "touch", "chmod", "sed", "cut")
KERNEL = "6.12.0-55.el10.x86_64"
RPM_INDEX = "x86_64/stable/repodata/repomd.xml"
SERVED = (
    *(f"mirror/dists/{suite}/Release" for suite in ("jammy", "noble")),
    *(f"mirror/{path}/{RPM_INDEX}" for path in ("AmazonLinux/latest", "fedora/10", "RHEL/9", "RHEL/10")),
    f"docker/linux/rhel/10/{RPM_INDEX}",
)
ONLY_DNS = '{"dns": ["169.254.1.1"]}\n'
DNS_AND_LIMIT = '{"dns": ["169.254.1.1"], "log-opts": {"max-size": "10m", "max-file": "3"}}\n'
DOCKER_KEY = "060A61C51B558A7F742B77AAC52FEB6B621E9F35"
DOCKER_DEB_KEY = "9DC858229FC7DD38854AE2D88D81803C0EBFCD88"
KEYS = {"deb": "usr/share/keyrings/hashicorp-archive-keyring.gpg", "rpm": "etc/pki/rpm-gpg/hashicorp"}
# As on Debian 13, docker.io does not bring the command. The file `locked` has what is printed beside another manager,
# and `refused` names a package that is not served or a file that breaks the refresh.
MANAGER = """
case "$*" in *--print-uris) exec cat "$ROOT/uris" ;; esac
if [ -e "$ROOT/locked" ]; then cat "$ROOT/locked" >&2; exit 100; fi
for name; do :; done
if read -r refused <"$ROOT/refused" && [ "$name" = "$refused" -o -e "$ROOT/$refused" ]; then exit 1; fi
echo "$name" >>"$ROOT/log"
case $name in
    docker-compose*) touch "$ROOT/compose" ;;
    docker-c* | docker | moby-engine) install /dev/null "$ROOT/bin/docker" ;;
    consul*) install /dev/null "$ROOT/bin/consul" ;;
esac
"""
MADISON = """
echo ' consul | 9.8.7+dfsg1-3 | http://ubuntu.example jammy/universe amd64 Packages'
[ -e "$ROOT/empty" ] || echo " consul | 2.1.0-1 | file://$ROOT/mirror jammy/main amd64 Packages"
"""


@pytest.fixture(scope="module")
def keys(tmp_path_factory) -> dict[str, tuple[str, list[str]]]:
    """Give the armour and the fingerprints of two keys; each has a subkey."""
    need("gpg", "gpg-agent", "gpgconf", "curl")
    made = {}
    for name in ("right", "foreign"):
        home = tmp_path_factory.mktemp("key")
        gpg(home, "--pinentry-mode", "loopback", "--passphrase", "", "--quick-generate-key", name, "future-default")
        made[name] = gpg(home, "--armor", "--export"), fingerprints(home)
    return made


@dataclass(frozen=True)
class Machine:
    """A directory that stands for a host."""

    root: Path
    plan: object

    def install(
        self, family: str, system: str = "debian", release: str = "VERSION_CODENAME=jammy", script=""
    ) -> Result:
        """Run the installer, with its paths and URLs moved into the directory."""
        (self.root / "etc/os-release").write_text(f"ID={system}\nVERSION_ID=10.1\n{release}\n")
        script = script or programs_script(self.plan, SCRIPTS, family)
        for folder in ("/etc/", "/usr/share/", "/usr/local/", "/usr/lib/", "/snap/"):
            script = script.replace(folder, f"{self.root}{folder}")
        script = script.replace("https://download.docker.com", f"file://{self.root}/docker")
        for key in (DOCKER_KEY, DOCKER_DEB_KEY):
            script = script.replace(key, self.plan.consul_key_fingerprint[0])
        return run(["/bin/sh", "-c", script], env={"PATH": f"{self.root}/bin", "ROOT": str(self.root)}, check=False)

    @property
    def log(self) -> list[str]:
        """The last word of each call of a package manager."""
        return (self.root / "log").read_text().splitlines()

    def trusted(self, family: str) -> list[str]:
        """Return the fingerprints in the key file that the installer wrote."""
        lines = gpg(self.root, "--with-colons", "--show-keys", str(self.root / KEYS[family])).splitlines()
        return [line.split(":")[9] for line in lines if line.startswith("fpr:")]


@pytest.fixture
def machine(tmp_path, plan, keys) -> Machine:
    for folder in (
        "bin",
        "etc/apt/sources.list.d",
        "etc/apt/preferences.d",
        "etc/yum.repos.d",
        "etc/dnf",
        "mirror",
        "docker/linux/rhel",
    ):
        (tmp_path / folder).mkdir(parents=True)
    for name in (*USUAL, "mkdir", "od", "tail", "sort", "head", "paste"):
        (tmp_path / "bin" / name).symlink_to(shutil.which(name))
    fakes = {"apt-config": "", "apt-get": MANAGER, "dnf": MANAGER, "apt-cache": MADISON, "sleep": 'rm "$ROOT/locked"'}
    fakes["uname"] = f'[ "$1" = -m ] && echo x86_64 || echo {KERNEL}'
    for name in SERVED:
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).touch()
    for name, body in (fakes | {"systemctl": 'echo "$*" >>"$ROOT/log"'}).items():
        fake_program(tmp_path / "bin", name, body)
    armour, (fingerprint, _) = keys["right"]
    empty = dict.fromkeys(("log", "uris", "refused", "etc/dnf/dnf.conf"), "")
    for name, text in (empty | {"mirror/gpg": armour, "docker/linux/rhel/gpg": armour}).items():
        (tmp_path / name).write_text(text)
    pinned = (fingerprint, "0" * 40)
    return Machine(tmp_path, replace(plan, consul_mirror=f"file://{tmp_path}/mirror/", consul_key_fingerprint=pinned))


@pytest.mark.parametrize(("family", "archive"), [("deb", "apt"), ("rpm", "rpm")])
def test_the_script_is_small_and_names_hashicorp_s_archive_and_key(plan, family, archive):
    script = programs_script(plan, SCRIPTS, family)
    assert len(script) <= 4 * 1024
    assert f"url=https://{archive}.releases.hashicorp.com\nkeys=D55C0D1AC78A8D8126CB631CFC9CA96ACA026560\n" in script


def test_apt_waits_for_a_lock_takes_hashicorp_s_consul_and_does_nothing_the_second_time(machine):
    (machine.root / "locked").write_text("E: Could not get lock /var/lib/apt/lists/lock\n")
    for _ in range(2):
        done = machine.install("deb")
        assert done.returncode == 0, done.output
        assert machine.log == ["update", "docker.io", "docker-cli", "update", "consul"]
    source = (machine.root / "etc/apt/sources.list.d/hashicorp.list").read_text()
    assert source == f"deb [signed-by={machine.root}/{KEYS['deb']}] file://{machine.root}/mirror jammy main\n"


def test_the_distribution_s_own_consul_is_never_taken(machine):
    (machine.root / "empty").touch()
    done = Machine(machine.root, replace(machine.plan, consul_version="9.8")).install("deb")
    assert (done.returncode, machine.log[-1]) == (1, "update")
    assert f"file://{machine.root}/mirror has no Consul 9.8" in done.stderr


def test_a_source_that_the_host_has_gets_no_rival(machine):
    (machine.root / "uris").write_text(f"'file://{machine.root}/mirror/dists/jammy/InRelease' x 0\n")
    assert machine.install("deb").returncode == 0
    assert machine.log[-1] == "consul"
    assert not list((machine.root / "etc/apt/sources.list.d").iterdir())


@pytest.mark.parametrize(
    ("system", "docker", "path"),
    [
        ("amzn", "docker", "AmazonLinux/latest"),
        ("fedora", "moby-engine", "fedora/$releasever"),
        ("rocky", "docker-ce", "RHEL/10"),
    ],
)
def test_each_rpm_system_has_its_docker_and_its_path(machine, system, docker, path):
    done = machine.install("rpm", system)
    assert (done.returncode, done.output) == (0, "")
    assert machine.log == [docker, "enable --now docker", "consul"]
    assert (machine.root / "etc/yum.repos.d/hashicorp.repo").read_text().splitlines()[2:] == [
        f"baseurl=file://{machine.root}/mirror/{path}/$basearch/stable",
        "gpgcheck=1",
        f"gpgkey=file://{machine.root}/{KEYS['rpm']}",
        "skip_if_unavailable=1",
    ]
    assert (machine.root / "etc/yum.repos.d/docker-ce.repo").exists() is (system == "rocky")


@pytest.mark.parametrize(
    "printed",
    [
        "RPM: error: can't create transaction lock on /var/lib/rpm/.rpm.lock (Resource temporarily unavailable)",
        "[Errno 2] No such file or directory: '/var/cache/dnf/amazonlinux-1/packages/runc-1.x86_64.rpm'",
        "Failed to obtain rpm transaction lock. Another transaction is in progress.",
        "metadata already locked by 1234",
        "dpkg: error: dpkg frontend lock was locked by another process with pid 1234",
        "dpkg: error: dpkg database lock is locked by another process",
        "E: Could not get lock /var/lib/dpkg/lock-frontend. It is held by process 1234 (apt-get)",
        "System management is locked by the application with pid 1234 (zypper).",
    ],
)
def test_a_package_manager_is_repeated_after_it_has_met_another_one(machine, printed):
    (machine.root / "locked").write_text(f"{printed}\n")
    assert machine.install("rpm", "amzn").returncode == 0
    assert machine.log == ["docker", "enable --now docker", "consul"]


def test_a_lock_that_cannot_be_written_is_not_waited_for(machine):
    (machine.root / "locked").write_text("can't create transaction lock on /var/lib/rpm/.rpm.lock (Read-only)\n")
    assert machine.install("rpm", "amzn").stderr.endswith("consul-docker-host: dnf failed\n")


@pytest.mark.parametrize(
    ("release", "suite"),
    [("VERSION_CODENAME=virginia\nUBUNTU_CODENAME=jammy", "jammy"), ("VERSION_CODENAME=next", "noble"), ("", "noble")],
)
def test_apt_gets_a_release_that_is_served(machine, release, suite):
    assert machine.install("deb", release=release).returncode == 0
    assert (machine.root / "etc/apt/sources.list.d/hashicorp.list").read_text().endswith(f"/mirror {suite} main\n")


def test_dnf_gets_a_release_that_is_served(machine):
    shutil.rmtree(machine.root / "mirror/fedora")
    assert machine.install("rpm", "fedora").returncode == 0
    assert "/mirror/RHEL/9/$basearch/stable\n" in (machine.root / "etc/yum.repos.d/hashicorp.repo").read_text()


@pytest.mark.parametrize(
    ("family", "reason"), [("deb", "neither jammy nor noble"), ("rpm", "none of fedora/$releasever RHEL/9")]
)
def test_no_source_is_written_if_none_is_served(machine, family, reason):
    for name in SERVED:
        (machine.root / name).unlink()
    done = machine.install(family, "fedora")
    assert done.returncode == 1
    assert f"/mirror serves {reason}; install " in done.stderr
    assert not [*machine.root.glob("etc/apt/sources.list.d/*"), *machine.root.glob("etc/yum.repos.d/*")]


def test_a_source_that_apt_refuses_is_removed(machine):
    (machine.root / "refused").write_text("etc/apt/sources.list.d/hashicorp.list\n")
    assert machine.install("deb").returncode == 1
    assert not list(machine.root.glob("etc/apt/sources.list.d/*"))


@pytest.mark.parametrize(("exit_code", "extra"), [(0, []), (1, [f"kernel-modules-extra-{KERNEL}"])])
def test_enterprise_linux_gets_the_running_kernel_s_module_for_docker(machine, exit_code, extra):
    (machine.root / "usr/lib/modules" / KERNEL).mkdir(parents=True)
    fake_program(machine.root / "bin", "modprobe", f'[ "$2" != xt_addrtype ] || exit {exit_code}')
    assert machine.install("rpm", "rocky").returncode == 0
    assert machine.log == [*extra, "docker-ce", "enable --now docker", "consul"]


def test_without_that_module_docker_is_not_installed_so_that_a_second_run_starts_it(machine):
    (machine.root / "usr/lib/modules" / KERNEL).mkdir(parents=True)
    fake_program(machine.root / "bin", "modprobe", "exit 1")
    (machine.root / "refused").write_text(f"kernel-modules-extra-{KERNEL}\n")
    done = machine.install("rpm", "rocky")
    assert (done.returncode, machine.log) == (1, [])
    assert done.stderr.endswith(f"needs kernel-modules-extra-{KERNEL}; run dnf upgrade, reboot, and install again\n")


@pytest.mark.parametrize("family", KEYS)
def test_a_second_key_in_the_file_is_not_trusted(machine, keys, family):
    (machine.root / "mirror/gpg").write_text(keys["foreign"][0] + keys["right"][0])
    assert machine.install(family, "fedora").returncode == 0
    assert machine.trusted(family) == keys["right"][1]


@pytest.mark.parametrize("served", ["another key", "no key", "the pinned one as a subkey"])
def test_without_the_pinned_key_nothing_is_trusted(machine, keys, served):
    armour, (_, subkey) = keys["foreign"]
    (machine.root / "mirror/gpg").write_text("<html>\n" if served == "no key" else armour)
    if "subkey" in served:
        machine = Machine(machine.root, replace(machine.plan, consul_key_fingerprint=(subkey,)))
    done = machine.install("deb")
    assert done.returncode == 1
    assert f"mirror/gpg is not the key {machine.plan.consul_key_fingerprint[0]}" in done.stderr
    assert machine.log[-1] == "docker-cli"
    assert not (machine.root / KEYS["deb"]).exists()
    assert not list((machine.root / "etc/apt/sources.list.d").iterdir())


@pytest.mark.parametrize(("own", "wanted"), [(None, DNS_AND_LIMIT), (ONLY_DNS, DNS_AND_LIMIT), ("{}", "{}")])
def test_a_new_docker_gets_our_dns_and_a_log_limit_unless_the_user_has_a_file(machine, own, wanted):
    file = machine.root / "etc/docker/daemon.json"
    if own:
        file.parent.mkdir()
        file.write_text(own)
    assert (machine.install("deb").returncode, file.read_text()) == (0, wanted)


@pytest.mark.parametrize("family", KEYS)
@pytest.mark.parametrize(
    ("path", "line", "wanted"),
    [
        ("etc/sysconfig/docker", "OPTIONS='--selinux-enabled --log-driver=journald'", ONLY_DNS),
        ("usr/lib/systemd/system/docker.service", "ExecStart=dockerd --log-driver journald", ONLY_DNS),
        ("etc/systemd/system/docker.service.d/a.conf", "ExecStart=dockerd --log-opt max-size=1g", ONLY_DNS),
        ("etc/default/docker", "#DOCKER_OPTS=--log-driver=none\nDOCKER_OPTS=--log-level=warn", DNS_AND_LIMIT),
    ],
)
def test_log_options_of_dockerd_s_command_line_take_precedence(machine, family, path, line, wanted):
    (machine.root / path).parent.mkdir(parents=True)
    (machine.root / path).write_text(f"{line}\n")
    assert machine.install(family, "fedora").returncode == 0
    assert (machine.root / "etc/docker/daemon.json").read_text() == wanted


@pytest.mark.parametrize("program", ["docker", "dockerd"])
def test_a_docker_that_was_there_is_not_changed(machine, program):
    fake_program(machine.root / "bin", program, "")
    assert (machine.install("deb").returncode, (machine.root / "etc/docker").exists()) == (0, False)


def install_compose(machine, system, offered):
    """Run the part for applications on a host with Docker and Consul, whose apt has these versions."""
    folder = machine.root / "bin"
    fake_program(folder, "docker", '[ -e "$ROOT/compose" ]')
    fake_program(folder, "consul", ":")
    fake_program(folder, "dpkg", "echo Status: install ok installed")
    cases = "".join(f"{name}) echo Candidate: {version} ;; " for name, version in offered.items())
    fake_program(folder, "apt-cache", f"case $2 in {cases}esac")
    if not offered:
        (folder / "apt-get").unlink()
    values = consul_values(machine.plan.consul_mirror, machine.plan.consul_key_fingerprint)
    body = parts(SCRIPTS, "common", "family", "programs", without=unused_parts("", has_applications=True))
    return machine.install("", system, "VERSION_CODENAME=bookworm", assignments(values) + body)


@pytest.mark.parametrize(
    ("system", "offered", "package"),
    [
        ("debian", {"docker-compose": "2.26.1-4"}, "docker-compose"),
        ("ubuntu", {"docker-compose": "1.29.2-6", "docker-compose-v2": "2.40.3"}, "docker-compose-v2"),
        ("fedora", {}, "docker-compose"),
        ("rocky", {}, "docker-compose-plugin"),
    ],
)
def test_each_system_gets_its_compose(machine, system, offered, package):
    done = install_compose(machine, system, offered)
    assert (done.returncode, done.output, machine.log[-1]) == (0, "", package)


def test_debian_12_gets_compose_from_docker_and_only_with_the_pinned_key(machine, keys):
    archive, source = machine.root / "docker/linux/debian", machine.root / "etc/apt/sources.list.d/docker.list"
    (archive / "dists/bookworm").mkdir(parents=True)
    (archive / "dists/bookworm/Release").touch()
    for key, code in (("foreign", 1), ("right", 0)):
        (archive / "gpg").write_text(keys[key][0])
        done = install_compose(machine, "debian", {"docker-compose": "1.29.2-3"})
        assert (done.returncode, source.exists()) == (code, not code), done.output
    assert machine.log[-1] == "docker-compose-plugin"


def test_amazon_linux_is_told_how_to_get_compose(machine):
    done = install_compose(machine, "amzn", {})
    assert (done.returncode, "has no package of Docker Compose 2; install it by" in done.stderr) == (1, True)


@pytest.mark.parametrize("has_applications", [False, True])
def test_only_an_installer_of_applications_brings_compose(plan, has_applications):
    repository = replace(plan.repository, has_applications=has_applications)
    assert ("compose" in repository_installer(repository, SCRIPTS, has_keyring=False)) == has_applications
