"""The deploy's scripts for missing programs, with real gpg and curl, fake package managers, and a directory for /."""

import shutil

import pytest

from pyinfra_deploy.remote import script
from tests.support.observing import reading
from tests.unit.kit import fake_program
from tests.unit.snippets.test_programs import MANAGER, keys, machine

__all__ = ["keys", "machine"]  # pytest finds fixtures here

ALL = ("consul", "docker", "compose")
DOCKER = 'case $1 in --version) echo Docker ;; *) [ -e "$ROOT/compose" ] ;; esac'
# Each repository offers its packages only once the host has it.
APT_CACHE = """
case "$*" in
    *madison*) grep -rqs mirror "$ROOT/etc/apt" && echo "consul | 1.14.11-1 | file://$ROOT/mirror main Packages" ;;
    *docker-compose) grep -q =13 "$ROOT/etc/os-release" && echo Candidate: 2.26.1-4 ;;
esac
"""
QUERIES = """
case "$*" in
    *'repoquery consul') [ ! -e "$ROOT/etc/yum.repos.d/hashicorp.repo" ] || echo consul-0:1.14.11-1.x86_64; exit ;;
    *repoquery*) exit ;;
esac
"""


@pytest.fixture
def host(machine):
    root = machine.root
    for name in ("cksum", "fold", "tr"):
        (root / "bin" / name).symlink_to(shutil.which(name))
    for name in ("run", "docker/linux/debian/dists/jammy"):
        (root / name).mkdir(parents=True)
    (root / "docker/linux/debian/dists/jammy/Release").touch()
    shutil.copy(root / "mirror/gpg", root / "docker/linux/debian")
    fake_program(root, "new-program", DOCKER)
    manager = QUERIES + MANAGER.replace("/dev/null", '"$ROOT/new-program"')
    fakes = {"apt-get": manager, "dnf": manager, "apt-cache": APT_CACHE, "dpkg": "echo ok installed", "systemctl": ":"}
    for name, body in fakes.items():
        fake_program(root / "bin", name, body)
    return machine


def run(host, system, *words):
    name, _, version = system.partition("-")
    if name != "debian":
        (host.root / "bin/apt-get").unlink(missing_ok=True)
    command = reading(*words) if words[0].startswith("read_") else script.command(*words)
    text = command.replace("/run/", f"{host.root}/run/").replace("/opt/", f"{host.root}/opt/")
    like = "rhel" if name == "rocky" else ""
    done = host.install("", name, f"VERSION_ID={version}\nVERSION_CODENAME=jammy\nID_LIKE={like}", text)
    assert done.returncode == 0, done.output
    return done.stdout.splitlines()


def planned(host, system, *programs):
    family = "deb" if system.startswith("debian") else "rpm"
    return run(host, system, "programs-plan.sh", family, f"file://{host.root}/mirror", "1.14", *programs)


def install(host, system, *programs):
    key = host.plan.consul_key_fingerprint[0]
    run(host, system, "programs-install.sh", f"file://{host.root}/mirror", "1.14", key, *programs)


def sources(host):
    return [path.read_text() for name in ("*.list", "*.repo") for path in (host.root / "etc").rglob(name)]


@pytest.mark.parametrize(
    ("system", "calls"),
    [
        ("debian-13", "update update consul=1.14.11-1 docker.io docker-cli docker-compose python3"),
        ("debian-12", "update update consul=1.14.11-1 docker.io docker-cli update docker-compose-plugin python3"),
        ("fedora-10", "consul moby-engine docker-compose python3"),
        ("rocky-10", "consul docker-ce docker-compose-plugin python3"),
    ],
)
def test_bare_host_gets_the_repositories_of_the_plan_and_one_refresh_for_each(host, system, calls):
    urls = {line.split()[1] for line in planned(host, system, *ALL) if line.startswith("repository ")}
    assert (host.log, sources(host)) == ([], [])
    install(host, system, *ALL)
    assert host.log == calls.split()
    assert len(sources(host)) == len(urls)
    assert all(url in "".join(sources(host)) for url in urls)
    assert "max-size" in (host.root / "etc/docker/daemon.json").read_text()
    assert run(host, system, "read_pin") == ["1.14"]


def test_consul_comes_from_a_repository_that_the_host_has(host):
    fake_program(host.root / "bin", "apt-cache", "echo 'consul | 1.14.11-1 | file:/srv main Packages'")
    assert planned(host, "debian-13", "consul") == ["package python3"]
    install(host, "debian-13", "consul")
    assert (host.log, sources(host)) == (["update", "consul=1.14.11-1", "python3"], [])


def test_compose_alone_leaves_docker_and_consul_as_they_are(host):
    fake_program(host.root / "bin", "docker", DOCKER)
    install(host, "debian-13", "compose")
    assert host.log == ["update", "docker-compose", "python3"]
    assert not (host.root / "etc/docker").exists()
    assert run(host, "debian-13", "read_programs") == ["engine", "docker"]


def test_docker_of_an_interrupted_installation_counts_as_missing(host):
    install(host, "fedora-10", "docker")
    fake_program(host.root / "bin", "systemctl", "exit 1")
    assert run(host, "fedora-10", "read_programs") == ["docker", "new-docker"]


@pytest.mark.parametrize("system", ["amzn-2023", "rocky-10", "debian-12"])
@pytest.mark.parametrize("directory", ["usr/local/lib", "usr/lib"])
def test_a_compose_that_was_installed_by_hand_before_docker_needs_nothing(host, system, directory):
    fake_program(host.root / directory / "docker/cli-plugins", "docker-compose", "")
    assert planned(host, system, "docker", "compose") == planned(host, system, "docker")


@pytest.mark.parametrize(
    ("system", "programs", "reason"),
    [
        ("amzn-2023", ALL, "Amazon Linux has no package of Docker Compose 2"),
        ("mageia-9", ALL, "the deploy knows no package of Docker for mageia"),
        ("sles-16", ("docker",), "the deploy installs docker only with apt or dnf"),
        ("debian-13", ("compose",), "the applications need Docker"),
    ],
)
def test_plan_refuses_what_cannot_be_had(host, system, programs, reason):
    if system == "sles-16":
        (host.root / "bin/dnf").unlink()
    assert f"refused {reason}" in "\n".join(planned(host, system, *programs))
