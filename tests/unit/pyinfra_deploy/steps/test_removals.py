"""The scripts that find and refuse removals: with the real apt, and with what dnf and zypper print."""

import shutil
from collections import namedtuple

import pytest

from pyinfra_deploy.inventory.content import metadata_of
from pyinfra_deploy.observing.host_removals import encoded_files, with_simulation
from pyinfra_deploy.outcome import Outcome, State
from pyinfra_deploy.planning.hosts import Observed
from pyinfra_deploy.remote import script
from tests.support.apt_root import AptRoot
from tests.unit.pyinfra_deploy.remote.test_script import log_of, logging, on_host

WITH_APT = pytest.mark.needs("apt-utils")
ENGINE = {"docker-ce": ("dockerd",)}
RELATIONS = "Depends: timesyncd  (>=1)|chrony\nProvides: consul-docker-host (= {})"
SIGN = """set -e
cd {}
export GNUPGHOME=$(mktemp -d /tmp/gpg-XXXXXX)
trap 'gpgconf --kill gpg-agent; rm -rf "$GNUPGHOME"' EXIT
gpg --batch --passphrase '' --quick-generate-key test ed25519
gpg --armor --export >key.asc
release=$(apt-ftparchive release .)
echo "$release" | gpg --clearsign >InRelease
"""
# From dnf 4.14 and zypper 1.14.42. The table of dnf 5 has the layout of public logs from Fedora.
DNF_4 = """Installing:
 other-engine          noarch          1-1          r                     5.5 k
     replacing  containerd.io.noarch 1-1
Upgrading:
 acme                  noarch          2-1          @commandline          5.4 k
     replacing  old-tool.noarch 1-1

Transaction Summary
"""
DNF_5 = """Upgrading:
 acme                       noarch 2-1     @commandline   0.0   B
   replacing acme           noarch 1-1     r              0.0   B
   replacing old-tool       noarch 1-1     r              0.0   B
Installing dependencies:
 other-engine               noarch 1-1     r              0.0   B
   replacing containerd.io  noarch 1-1     r              0.0   B

Transaction Summary:
"""
ZYPPER = """<install-summary download-size="11102" space-usage-diff="0" packages-to-change="4">
<to-install>
<solvable type="package" name="other-engine" edition="1-1" arch="noarch" summary="x">
<description>x</description></solvable>
</to-install>
<to-remove>
<solvable type="package" name="containerd.io" edition="1-1" arch="noarch" summary="x">
<description>x</description></solvable>
<solvable type="package" name="old-tool" edition="1-1" arch="noarch" summary="x">
<description>x</description></solvable>
</to-remove>
"""


@pytest.fixture
def host(tmp_path):
    root = AptRoot(tmp_path)
    root.build("docker-ce", relations="Conflicts: docker.io", program="dockerd")
    root.build("timesyncd")
    root.build("acme", relations=RELATIONS.format(1))
    root.run(f"dpkg --install {root.index.parent}/*.deb")
    root.publish(root.build("docker.io", program="dockerd"))
    root.publish(root.build("chrony", relations="Conflicts: timesyncd"))
    return root


Simulation = namedtuple("Simulation", "removed unknown", defaults=({}, ()))


def simulated(host, *targets, package=None, files=None):
    if package:
        files = {"new.deb": metadata_of(package)}
        targets = ("./new.deb", *targets)
    output = host.run(script.command("removals.sh", "deb", *targets), encoded_files(files or {})).stdout
    seen = with_simulation(Observed(compared=Outcome(host="a", state=State.PLANNED)), output.splitlines())
    return Simulation(removed={each.name: each.programs for each in seen.removes}, unknown=seen.unsimulated)


@WITH_APT
def test_removals_are_found_without_lists_and_nothing_changes(host):
    before = host.installed()
    assert simulated(host, "docker.io", "chrony") == Simulation(removed={**ENGINE, "timesyncd": ()})
    assert host.installed() == before
    assert not list(host.root.glob("var/lib/apt/lists/*Packages*"))


@WITH_APT
@pytest.mark.parametrize(
    ("name", "relations", "removed"),
    [
        ("acme", "Depends: docker.io", ENGINE),
        ("acme", RELATIONS.format(2) + ", docker.io", ENGINE),
        ("renamed", "Conflicts: consul-docker-host\nReplaces: consul-docker-host", {"acme": ()}),
    ],
)
def test_the_metadata_of_a_local_package_is_enough(host, name, relations, removed):
    assert simulated(host, package=host.build(name, "2", relations)) == Simulation(removed=removed)


@WITH_APT
@pytest.mark.needs("gpg", "gpg-agent", "gpgconf")
def test_a_repository_that_the_deploy_will_add_is_read_but_not_added(host):
    sources = host.root / "etc/apt/sources.list.d"
    (sources / "own.list").unlink()
    host.run(SIGN.format(host.index.parent))
    source = f"Types: deb\nURIs: copy:{host.index.parent}\nSuites: ./\nSigned-By: /not/yet.asc\n"
    files = {"new.sources": source.encode(), "key.asc": host.index.with_name("key.asc").read_bytes()}
    assert simulated(host, "docker.io=1", files=files) == Simulation(removed=ENGINE)
    assert simulated(host, "docker.io=1", files={**files, "key.asc": b""}) == Simulation(unknown=("docker.io=1",))
    assert not list(sources.iterdir())


@WITH_APT
def test_a_compose_that_is_left_out_removes_nothing(host):
    host.publish(host.build("docker-compose", relations="Conflicts: docker-ce\nReplaces: docker-ce"))
    host.run("apt-get update")
    package = host.build("acme", "2", "Recommends: docker-compose")
    assert simulated(host, "--without-compose", package=package) == Simulation()
    assert host.install("--without-compose", package).returncode == 0
    assert set(host.installed()) == {"acme", "docker-ce", "timesyncd"}


@WITH_APT
def test_a_package_that_cannot_be_resolved_hides_no_other_removal(host):
    assert simulated(host, "mistyped", "docker.io") == Simulation(removed=ENGINE, unknown=("mistyped",))


@WITH_APT
def test_a_routine_release_is_not_simulated_and_changes_no_other_package(host):
    host.publish(host.build("timesyncd", "2", "Depends: docker.io"))
    host.run("apt-get update")
    package = host.build("acme", "2", RELATIONS.format(2))
    assert simulated(host, "timesyncd", "docker-ce=1", package=package) == Simulation()
    assert host.install(package, "timesyncd").returncode == 0
    assert host.installed() == {"acme": "2", "docker-ce": "1", "timesyncd": "1"}
    assert "--simulate" not in host.calls()
    assert simulated(host, "timesyncd=2", package=package).removed == ENGINE


@WITH_APT
def test_outdated_lists_let_no_removal_of_the_engine_through(host):
    outdated = host.build("tool")
    host.publish(outdated)
    host.run("apt-get update")
    outdated.unlink()
    host.publish(host.build("tool", "2", "Depends: docker.io"))
    assert simulated(host, "tool") == Simulation()
    refused = host.install("--may-remove=docker,docker-ce-cli", "tool")
    assert refused.returncode == 1
    assert refused.stderr.endswith("add: --allow docker-ce:program-removed\n")
    assert "remove is disabled" not in refused.stderr
    assert "docker-ce" in host.installed()
    assert host.install("--may-remove=db,docker-ce", "tool", "chrony").returncode == 0
    assert set(host.installed()) == {"acme", "chrony", "docker.io", "tool"}


@pytest.mark.parametrize("output", [DNF_4, DNF_5, ZYPPER], ids=["dnf4", "dnf5", "zypper"])
def test_an_obsoleted_engine_is_named_and_kept(tmp_path, monkeypatch, output):
    # A dnf of this machine would take precedence over zypper.
    for name in ("sh", "awk", "cat", "cut", "grep", "mktemp", "rm", "sed"):
        (tmp_path / name).symlink_to(shutil.which(name))
    monkeypatch.setenv("PATH", str(tmp_path))
    logging(tmp_path, "rpm", '[ "$*" = "-ql containerd.io" ] && echo /usr/bin/containerd')
    answer = f"case $* in *--assumeno*) echo '{output}'; exit 1 ;; *--dry-run*) echo '{output}' ;; esac"
    logging(tmp_path, "zypper" if output == ZYPPER else "dnf", answer)

    def installations():
        dry = {"--assumeno", "--dry-run"}
        return [line for line in log_of(tmp_path) if " install " in line and not {*line.split()} & dry]

    lines = on_host(tmp_path, "removals.sh", "rpm", "acme-2").stdout.splitlines()
    assert sorted(lines) == ["removes containerd.io containerd", "removes old-tool"]
    assert "--allow containerd.io:program-removed" in on_host(tmp_path, "install.sh", "rpm", "acme-2").stderr
    assert not installations()
    assert on_host(tmp_path, "install.sh", "rpm", "--may-remove=containerd.io", "acme-2").returncode == 0
    assert len(installations()) == 1


@pytest.mark.parametrize("name", ["a.deb", "a.rpm"])
def test_a_damaged_package_has_no_metadata(tmp_path, name):
    (tmp_path / name).write_text("damaged" * 100)
    assert metadata_of(tmp_path / name) == b""


@WITH_APT
@pytest.mark.parametrize("options", [(), ("--only-applications", "--without-compose")])
def test_a_routine_release_reads_no_lists_and_honours_a_hold(host, options):
    assert host.install(*options, host.build("acme", "2", RELATIONS.format(2))).returncode == 0
    assert ("--config-file" in host.calls(), "update" in host.calls()) == (True, False)
    host.run("echo acme hold | dpkg --set-selections")
    assert host.install(*options, host.build("acme", "3", RELATIONS.format(3))).returncode != 0
    assert host.installed()["acme"] == "2"
