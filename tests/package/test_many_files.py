"""The real dpkg and rpm start no more programs for a large overlay than for a small one."""

import pytest

from tests.support.private_root import INSTALL, PrivateRoot, build_package

pytestmark = [pytest.mark.slow, pytest.mark.needs("root", "rpm")]

MANY = 400
FILES = {f"etc/acme/{number % 200}/file {number}": f"{number}\n" for number in range(MANY)}
KEPT = {"etc/acme/kept": "packaged\n"}
EDITED = {"etc/acme/7/file 7": "edited\n"}


@pytest.mark.parametrize("family", ["deb", "rpm"])
def test_an_upgrade_that_drops_many_files_starts_few_programs(tmp_path_factory, family):
    root = PrivateRoot(tmp_path_factory.mktemp("root"), family)
    root.install(build_package(tmp_path_factory.mktemp("many"), family, KEPT | FILES, "1.1"))
    root.write(EDITED)
    build_package(tmp_path_factory.mktemp("few"), family, KEPT, "1.2").copy(root.path / f"few.{family}")

    # In a new namespace, the ID of the last process is the number of processes.
    command = f"{' '.join(INSTALL[family])} /few.{family} && sh -c 'echo $$' && :"
    output = root.run("unshare", "--pid", "--fork", "sh", "-c", command)

    assert root.read("acme") == KEPT | EDITED
    assert "keeping your /etc/acme/7/file 7" in output
    assert not (root.path / "var/lib/consul-docker-host/dropped").exists()
    assert min(int(line) for line in output.splitlines() if line.isdecimal()) < MANY
