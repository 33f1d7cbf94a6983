"""A file that the package never wrote survives every order of installation, upgrade, downgrade, rename and removal."""

import random
from dataclasses import dataclass

import pytest

from consul_docker_host.testbed.distributions import Family
from consul_docker_host.testbed.images import execute, put_bytes, put_file, temporary_container
from pyinfra_deploy.facts import installed_in
from pyinfra_deploy.remote import script
from tests.support.overlay import write_overlay
from tests.support.packages import NAME
from tests.support.releases import STORED
from tests.support.variants import build_variant

pytestmark = [pytest.mark.long, pytest.mark.runs_on("debian-13", "rpm-12"), pytest.mark.timeout(900)]
DAEMON, MOTD, ODD, TOOL = "/etc/docker/daemon.json", "/etc/motd", "/etc/acme/a b [1].conf", "/usr/local/bin/acme"
OWN, UNUSED = (DAEMON, MOTD, ODD, TOOL), "/etc/acme/only-packaged.conf"
STEPS = 7
# Orders 3, 8 and 12 have renames, purges of former names, and a path that is no longer replaced.
SEEDS = range(3, 13)


@dataclass(frozen=True)
class _Version:
    name: str
    number: str
    files: tuple = ()
    replace: tuple = ()

    def text(self, path):
        return f'{{"{path}": "{self.name} {self.number}"}}\n'

    def replaces(self, path):
        return path in self.files and (path in self.replace or not path.startswith("/etc/"))

    def settings(self):
        replace = f"overlay.replace = {list(self.replace)}\n" if self.replace else ""
        package = f'package = {{ name = "{self.name}", version = "{self.number}" }}'
        return f'{package}\noverlay.directory = "overlay"\n{replace}'

    def write(self, project):
        write_overlay(project, {path[1:]: self.text(path) for path in self.files})


VERSIONS = (
    _Version("acme-host", "1.0"),
    _Version("acme-host", "1.1", (DAEMON, MOTD, UNUSED)),
    _Version("acme-host", "1.2", (*OWN, UNUSED), replace=(MOTD,)),
    _Version("other-host", "1.0", (MOTD, ODD, TOOL)),
    _Version(NAME, "1.0", (DAEMON,), replace=(DAEMON,)),
)


@pytest.fixture(scope="module")
def packages(tmp_path_factory, distribution):
    return {
        each: build_variant(
            tmp_path_factory.mktemp("version") / "checkout",
            distribution.family.value,
            settings=each.settings(),
            change=lambda work, each=each: each.write(work.root),
        )
        for each in VERSIONS
    }


class _System:
    """A host that has not booted, so that only the package manager and our scripts act."""

    def __init__(self, container, family):
        self.container, self.is_deb = container, family is Family.DEB
        self.own, self.installed, self.known, self.log = {}, None, set(), []
        self.run("mkdir", "-p", "/etc/docker", "/etc/acme")
        for path in OWN:
            self.write(path)

    def run(self, *argv):
        code, out, error = execute(self.container, ["timeout", "120", *argv])
        assert code == 0, f"{self.log}\n{argv}\n{(out + error).decode()}"
        return out.decode()

    def write(self, path):
        self.own[path] = f"the host's own, after step {len(self.log)}\n"
        put_bytes(self.container, path, self.own[path].encode())

    def install(self, version, package):
        self.log.append(f"install {version.name} {version.number}")
        put_file(self.container, f"/var/tmp/{package.name}", package)
        is_upgrade = self.installed and self.installed.name == version.name
        if self.is_deb and self.installed and not is_upgrade and self.installed.name != NAME:
            options = ("--yes", "--no-install-recommends", "--option=Dpkg::Options::=--force-confold")
            self.run("apt-get", *options, "install", f"/var/tmp/{package.name}")
        elif self.is_deb:
            # dpkg asks about a changed conffile that a removed package has left.
            answer = ["--force-confold"] if self.known and not is_upgrade else []
            self.run("dpkg", *answer, "--install", f"/var/tmp/{package.name}")
        elif self.installed and not is_upgrade:
            self.run("dnf", "--assumeyes", "install", "--allowerasing", f"/var/tmp/{package.name}")
        else:
            self.run("rpm", "--force-debian", "-U", "--oldpackage", "--replacepkgs", f"/var/tmp/{package.name}")
        self.installed = version
        self.known = {version.name, *(self.known if self.is_deb else ())}

    def remove(self, verb, name):
        self.log.append(f"{verb} {name}")
        self.run(*(("dpkg", f"--{verb}") if self.is_deb else ("rpm", "--force-debian", "--erase")), name)
        if verb == "purge" or not self.is_deb:
            self.known.discard(name)
        if self.installed and self.installed.name == name:
            self.installed = None

    def is_replaced(self, path):
        return bool(self.installed and self.installed.replaces(path))

    def verify(self):
        found = {path: execute(self.container, ["cat", path])[1].decode() for path in OWN}
        assert found == {
            path: self.installed.text(path) if self.is_replaced(path) else self.own[path] for path in OWN
        }, self.log

    def purge_all(self):
        for name in sorted(self.known):
            self.remove("purge", name)
            self.verify()


@pytest.fixture
def system(engine, ready_base, distribution):
    with temporary_container(engine, ready_base) as container:
        yield _System(container, distribution.family)


def test_a_path_that_an_upgrade_adds_keeps_its_latest_content_after_the_purge(system, packages):
    for version in VERSIONS[:3]:
        system.install(version, packages[version])
        system.verify()
    told = system.run("sh", "-c", script.command("installed.sh", "", "acme-host"))
    assert installed_in(told).kept == (ODD, DAEMON)
    system.write(DAEMON)
    system.purge_all()
    system.run("sh", "-c", f"! ls -d {UNUSED} /var/lib/{NAME} | grep .")


@pytest.mark.parametrize("seed", SEEDS)
def test_any_order_keeps_the_host_s_files(system, packages, seed):
    chance = random.Random(seed)  # noqa: S311 - repeatable on purpose
    for _ in range(STEPS):
        action = chance.choice(("install", "install", "install", "remove", "purge"))
        if action == "purge" and system.known:
            system.remove("purge", chance.choice(sorted(system.known)))
        elif action == "remove" and system.installed:
            system.remove("remove", system.installed.name)
        else:
            version = chance.choice(VERSIONS)
            system.install(version, packages[version])
        system.verify()
        # The purge after a removal restores a file as it was at the removal.
        if system.installed and not system.is_replaced(path := chance.choice(OWN)):
            system.write(path)
    system.purge_all()


def test_a_file_is_safe_on_a_host_that_release_0_2_has_upgraded(system, packages, distribution):
    system.install(VERSIONS[0], packages[VERSIONS[0]])
    system.install(_Version("acme-host", "0.9", (DAEMON, ODD, UNUSED)), STORED / f"0.2.0-overlay.{distribution.family}")
    # That release saves no copy of a file whose path an upgrade adds.
    system.run("test", "!", "-e", f"/var/lib/{NAME}/before{DAEMON}")
    # It still has the first of the paths, and no longer the second.
    system.install(VERSIONS[1], packages[VERSIONS[1]])
    system.purge_all()
    system.run("test", "!", "-e", UNUSED)
