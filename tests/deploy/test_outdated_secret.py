"""Two colleagues deploy to one fleet, each from a checkout with its own copy of the secrets."""

import json
import re
import shlex
import shutil
from copy import deepcopy
from hashlib import sha256

import pytest

from consul_docker_host.testbed.distributions import Family
from tests.support.containers.fleet import ContainerFleet, container_fleet
from tests.support.packages import Installer, built_package
from tests.support.simulation.builds import Application, Build
from tests.support.simulation.host import PAST_SECRETS, SECRETS
from tests.support.simulation.project import Project

pytestmark = [pytest.mark.sequence, pytest.mark.long, pytest.mark.timeout(1200)]

LEAKED = "leaked-6f1c9a"
KEY_FILE = "/etc/shop/tls.key"
PAST = f"{PAST_SECRETS}shop.json"
READ_AS_NOBODY = (
    "find /etc /usr/lib/os-release /var/lib/consul* /var/cache/consul* /var/log /run /tmp -xdev -type f -exec cat {} +"
)


class Checkout(ContainerFleet):
    """A copy of the project, whose shop also has a secret file."""

    def __init__(self, first, directory, key):
        shutil.copytree(first.directory, directory)
        super().__init__(deepcopy(first.project), first.hosts.values(), directory)
        self.write_key(key)

    def write_key(self, text):
        """Replace the local secret file."""
        (self.directory / "tls.key").touch(mode=0o600)
        (self.directory / "tls.key").write_text(f"{text}\n")

    def _compose_file(self, application):
        described = json.loads(super()._compose_file(application))
        described["services"]["main"]["secrets"] = ["key"]
        return json.dumps(described | {"secrets": {"key": {"file": KEY_FILE}}})


@pytest.fixture(scope="module")
def checkouts(lab, tmp_path_factory):
    installer = Installer(package=built_package(Family.DEB), family=Family.DEB)
    project = Project(
        build=Build(version="1.0.0", applications=(Application(name="shop", tag="1.0.0", variables=("API_KEY",)),)),
        servers=("s1",),
        placement={"s1": ("shop",), "a": ("shop",)},
        secrets={"shop": {"API_KEY": LEAKED}},
        more_data={host: {"cdh_secret_files": {KEY_FILE: "tls.key"}} for host in ("s1", "a")},
    )
    with container_fleet(lab, installer, project, tmp_path_factory.mktemp("first")) as first:
        current, old = (Checkout(first, tmp_path_factory.mktemp(name) / "shop", "old key") for name in ("new", "old"))
        assert current.deploy().code == 0
        yield current, old


def keys_on(fleet):
    return {host.output(f"cat {SECRETS}shop.env") for host in fleet.hosts.values()}


def assert_quiet(result, code=0):
    assert (result.code, "would go back" in result.text, "will not know" in result.text) == (code, False, False)


def test_an_old_checkout_does_not_bring_a_leaked_key_back(checkouts, monkeypatch):
    current, old = checkouts
    current.change_secret()
    current.write_key("new key")
    with monkeypatch.context() as patched:
        patched.setenv("GITHUB_ACTOR", "colleague")
        assert_quiet(current.deploy())
    old.release()
    before = old.footprint()
    refused = old.deploy()
    assert (refused.code, old.footprint(), keys_on(old)) == (1, before, {"API_KEY=secret-1"})
    for name in ("API_KEY", KEY_FILE):
        line = rf"^refused: {name} of shop would go back on s1, a to a value that colleague@\S+ replaced at .+ UTC$"
        assert re.search(line, refused.stdout, re.MULTILINE)
    assert LEAKED not in refused.text


def test_undoing_a_mistyped_secret_needs_no_flag(checkouts):
    current, _ = checkouts
    correct = current.project.secrets["shop"]
    current.change_secret(mistyped=True)
    assert_quiet(current.deploy(), code=1)
    current.project.secrets["shop"] = correct
    assert_quiet(current.deploy())
    assert keys_on(current) == {"API_KEY=secret-1"}


def test_only_root_reads_the_digests_and_they_are_salted(checkouts):
    current, _ = checkouts
    secrets = [LEAKED, "secret-1", "old key\n", "new key\n"]
    plain = [*secrets, *(sha256(each.encode()).hexdigest() for each in secrets)]
    for host in current.hosts.values():
        assert host.output(["stat", "--format=%U %a", PAST_SECRETS, PAST]).splitlines() == ["root 700", "root 600"]
        text = host.output(["cat", PAST])
        salted = [each["digest"] for each in json.loads(text)["values"]]
        assert len(salted) >= len(secrets)
        assert [each for each in plain if each in text] == []
        patterns = " ".join(f"-e {shlex.quote(each.strip())}" for each in (*plain, *salted, "ID=debian"))
        found = host.run(f"runuser -u nobody -- {READ_AS_NOBODY} 2>/dev/null | grep -aoF {patterns} | sort -u").stdout
        assert found.split() == ["ID=debian"]


def test_the_offered_command_brings_the_value_back_and_the_next_deploy_writes_nothing(checkouts):
    _, old = checkouts
    offer = r"to accept the risk, run: .* deploy --inventory fleet.py --allow (\S+)$"
    allowed = re.findall(offer, old.deploy().text, re.MULTILINE)
    assert allowed == ["shop:outdated-secret"]
    assert (old.deploy(allow=tuple(allowed)).code, keys_on(old)) == (0, {f"API_KEY={LEAKED}"})
    before = [host.output(["stat", "--format=%i %y", PAST]) for host in old.hosts.values()]
    assert_quiet(old.deploy())
    assert [host.output(["stat", "--format=%i %y", PAST]) for host in old.hosts.values()] == before
