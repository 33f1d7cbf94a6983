"""A version goes to testing, is promoted, and is withdrawn, on a site that several machines change."""

import functools
import http.server
import shutil
import threading

import pytest

from consul_docker_host.acceptance.published import fetch_published
from consul_docker_host.commands import repository
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.invocation import Invocation, started_as
from consul_docker_host.package.archive_sources import KEY_NAME
from consul_docker_host.settings.sources import Given
from tests.support.small_deb import write_deb

pytestmark = [pytest.mark.slow, pytest.mark.needs("gpg", "gpg-agent", "rsync")]


class Team:
    """A site, and the checkouts that publish there."""

    def __init__(self, folder, key, url):
        self.folder, self.key, self.site, self.url = folder, key, folder / "site", url
        self.pairs = ("package.name=shop", f"repository.key_file={key / KEY_NAME}", f"repository.url={url}")

    def run(self, task, version="", checkout="ann", **options):
        """Run a task in a checkout."""
        (self.folder / checkout).mkdir(exist_ok=True)
        with started_as(Invocation(command="cdh", project=self.folder / checkout)):
            task(key=str(self.key), site=str(self.site), settings=Given(pairs=self.pairs, version=version), **options)

    def publish(self, version, checkout="ann", **options):
        """Publish a new deb."""
        (dist := self.folder / checkout / "dist").mkdir(parents=True, exist_ok=True)
        for old in dist.glob("*.deb"):
            old.unlink()
        write_deb(dist, version, "shop")
        self.run(repository.publish_repository, checkout=checkout, **options)

    def list_versions(self, channel):
        """Return the versions that the site offers."""
        lines = (self.site / f"apt/dists/{channel}/main/binary-all/Packages").read_text().splitlines()
        return [line.split()[1] for line in lines if line.startswith("Version:")]

    def fetch_earlier(self, version):
        """Return the deb from which the upgrade to a version is tested."""
        return fetch_published(self.url, "shop", version, self.folder)


@pytest.fixture
def team(tmp_path, archive_key):
    (tmp_path / "site").mkdir()
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=tmp_path / "site")
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield Team(tmp_path, archive_key, f"http://127.0.0.1:{server.server_port}")
        server.shutdown()


def test_a_candidate_goes_to_testing_and_only_a_promoted_version_to_stable(team):
    (team.site / ".htaccess").write_text("Require valid-user\n")
    team.publish("1.0~rc1")
    team.publish("1.0", channel="testing")
    assert (team.list_versions("stable"), team.list_versions("testing")) == ([], ["1.0", "1.0~rc1"])
    team.run(repository.promote, "v1.0", checkout="bob")
    assert team.list_versions("stable") == ["1.0"]
    assert (team.site / ".htaccess").exists()
    with pytest.raises(BuildError, match=r"no such version in testing\n  its newest versions there are 1.0~rc1, 1.0"):
        team.run(repository.promote, "1.1")
    with pytest.raises(BuildError, match="--version: is missing"):
        team.run(repository.withdraw)


def test_a_withdrawn_version_never_comes_back(team, capsys):
    team.publish("1.0")
    team.publish("1.1")
    team.run(repository.withdraw, "1.1", checkout="bob")
    assert capsys.readouterr().out.endswith("apt-get install --allow-downgrades shop=1.0\n")
    # Ann still has it, in dist/ and in her copy of the site.
    team.run(repository.publish_repository)
    assert (team.list_versions("stable"), list(team.site.rglob("shop_1.1*"))) == (["1.0"], [])
    shutil.copy(write_deb(team.folder, "1.2", "shop"), team.folder / "ann/dist/shop_1.1_all.deb")
    with pytest.raises(BuildError, match="was published, and then withdrawn"):
        team.run(repository.publish_repository)


def test_the_upgrade_is_tested_from_the_newest_earlier_version(team):
    assert team.fetch_earlier("1.9") is None
    for version in ("1.9", "1.10", "2.0"):
        team.publish(version)
    assert team.fetch_earlier("2.0").read_bytes() == next(team.site.rglob("shop_1.10_all.deb")).read_bytes()
    assert team.fetch_earlier("1.9") is None
    shutil.rmtree(team.site / "apt/pool")
    with pytest.raises(BuildError, match="HTTP Error 404"):
        team.fetch_earlier("2.0")
