"""The digest by which a deploy compares packages covers every file, with either backend."""

from consul_docker_host.core.run import run
from pyinfra_deploy.inventory.content import content_digest


def test_a_deb_has_the_checksums_of_its_conffiles(default_builds):
    for work in default_builds.values():
        (deb,) = work.dist.glob("*.deb")
        sums, conffiles = (run(["dpkg-deb", "--info", str(deb), name]).stdout for name in ("md5sums", "conffiles"))
        assert set(conffiles.split()) < {"/" + line.split()[1].removeprefix("./") for line in sums.splitlines()}


def test_the_digest_of_an_rpm_is_the_one_that_rpm_reports(default_builds):
    for work in default_builds.values():
        (rpm,) = work.dist.glob("*.rpm")
        assert content_digest(rpm, "rpm") == run(["rpm", "-qp", "--queryformat=%{SHA256HEADER}", str(rpm)]).stdout
