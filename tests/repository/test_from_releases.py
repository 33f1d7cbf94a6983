"""A repository that the last release has published takes today's package, and its clients need no change."""

import shutil

import pytest

from consul_docker_host.core.workspace import file_digest
from consul_docker_host.testbed.distributions import Family
from tests.repository.client import QUIET, Client, command_for_root
from tests.repository.site import URL, make_keys
from tests.support.packages import INSTALL_SECONDS, NAME
from tests.support.releases import LAST_VERSION, export_last_release, run_task
from tests.support.rpm.tools import provide_tools
from tests.unit.kit import copy_checkout, inv

pytestmark = [
    pytest.mark.runs_on("debian-13"),
    pytest.mark.long_also_on("rpm-12"),
    pytest.mark.slow,
    pytest.mark.needs("history"),
]
KEYRING = f"{NAME}-archive-keyring"
# Higher than that of every release.
NEW_VERSION = "99.0.0"


def publish_both(family, folder):
    """Return the repository as the release publishes it, and as today's code continues it."""
    keys, settings = make_keys(), folder / "site.toml"
    (folder / "archive.asc").write_text(keys.public("old"))
    settings.write_text(f'[repository]\nurl = "{URL}"\nkey_file = "{folder}/archive.asc"\n')
    steps = [(f"build.{family}", "--backend=nfpm"), ("repo", f"--key={keys.archive}")]
    source = export_last_release(folder / "release")
    for step in steps:
        run_task(source, *step, f"--settings={settings}")
    # As after `git pull`, the checkout still has all that the release has written.
    work = copy_checkout(folder / "today")
    for name in ("build", "dist"):
        shutil.copytree(source / name, work.root / name, symlinks=True)
    for step in steps:
        done = inv(work, *step, f"--settings={settings}", f"--version={NEW_VERSION}")
        assert done.returncode == 0, done.output
    return source / "dist/repository", work.dist / "repository"


def packages_in(tree, family):
    return {(path.relative_to(tree), file_digest(path)) for path in tree.rglob(f"*.{family}")}


def test_a_client_of_the_release_upgrades_and_can_go_back(lab, image, distribution, tmp_path):
    family, released = distribution.family, LAST_VERSION
    before, after = publish_both(family, tmp_path)
    assert set() < packages_in(before, family) < packages_in(after, family)
    with lab.host(image, name=f"{distribution.name}-released-client") as host:
        client = Client(host)
        client.serve(before)
        if family is Family.DEB:
            manage, version = client.apt, client.version
            add = command_for_root(before / "index.html", "apt-add").replace("apt-get ", "apt-get --yes ")
            refresh, back = ["update"], ["install", "--allow-downgrades", f"{NAME}={released}"]
        else:
            provide_tools(host)
            host.run("mkdir -p /etc/pki/rpm-gpg")  # part of every rpm distribution
            manage, version = client.dnf, client.rpm_version
            add = command_for_root(before / "index.html", "dnf-add").replace("dnf install", "dnf --assumeyes install")
            refresh, back = ["--refresh", "makecache"], ["downgrade", f"{NAME}-{released}"]
        host.run(f"set -e\n{add}", seconds=INSTALL_SECONDS, environment=QUIET)
        manage("install", KEYRING)
        assert version() == released

        client.serve(after)
        manage(*refresh)
        manage("upgrade")
        assert (version(), version(KEYRING)) == (NEW_VERSION, NEW_VERSION)

        manage(*refresh)
        manage(*back)
        assert version() == released
