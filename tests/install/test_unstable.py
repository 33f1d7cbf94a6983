"""The README's two commands on Debian unstable, whose tools the next releases of Debian and Ubuntu will have.

The machine fetches packages from Debian and Python's index. It changes without us, so no release waits for this test.
"""

import re

import pytest

from consul_docker_host.core.run import SYSTEM_PATH
from consul_docker_host.core.workspace import ROOT
from tests.support.pipelines.runner import new_runner
from tests.support.pipelines.services import running_services
from tests.support.pipelines.systems import unstable_image
from tests.support.pipelines.toolchains import GO, PYTHON_VERSION
from tests.support.programs import pythons

pytestmark = [
    pytest.mark.long,
    pytest.mark.on_request,
    pytest.mark.needs("root", "git", "micromamba", "gpg", "gpg-agent"),
    pytest.mark.timeout(3600),
]

COMMANDS = "\n".join(re.findall(r"(?m)^    (\./inv \w+) ", (ROOT / "README.md").read_text()))
# Debian's sudo-rs comes without this file.
SUDOERS = f'Defaults secure_path="{SYSTEM_PATH}"\nroot ALL=(ALL:ALL) ALL\n@includedir /etc/sudoers.d\n'
# Docker cannot keep its layers on the overlay of the machine's root.
AS_ROOT = "sudo env XDG_CACHE_HOME=/builds/cache ./inv"
# Debian's own may be older than the checkout requires. sudo finds these too.
LINK_TOOLCHAINS = f"ln -s {pythons.PREFIX}/bin/python{PYTHON_VERSION} {GO}/bin/go /usr/local/bin/"


@pytest.fixture(scope="module")
def runner(engine, tmp_path_factory):
    with (
        running_services(engine, tmp_path_factory.mktemp("unstable")) as services,
        new_runner(services, unstable_image(engine), "unstable") as machine,
    ):
        machine.host.put("/etc/sudoers", SUDOERS, mode=0o440)
        machine.check_out(services.add_repository("origin", ROOT), "main", depth=1)
        pythons.lend(machine.host.container)
        machine.host.run(LINK_TOOLCHAINS)
        yield machine


@pytest.fixture
def clone(runner):
    """Give the machine with an untouched clone. Whatever the test installs, the new tools must stay."""
    runner.step("sudo git clean --quiet -dfx")
    yield runner
    versions = runner.step("python3 --version; rpm --version; sudo --version; ls --version")
    assert int(re.search(r"RPM version (\d+)", versions)[1]) >= 6
    assert "sudo-rs" in versions
    assert "uutils coreutils" in versions


def test_a_user_without_fpm_builds_and_tests(clone):
    output = clone.step(COMMANDS)
    assert "fpm is not installed" in output
    assert re.search(r"\d{4} passed, 0 failed", output)


def test_root_with_fpm_builds_and_runs_every_test(clone):
    clone.step(f"sudo apt-get update\nsudo apt-get install --yes ruby binutils xz-utils\n{AS_ROOT} setup.fpm")
    output = clone.step(COMMANDS.replace("./inv test", "./inv test --strict").replace("./inv", AS_ROOT))
    assert "fpm is not installed" not in output
    assert re.search(r"\d{4} passed, 0 failed", output)
