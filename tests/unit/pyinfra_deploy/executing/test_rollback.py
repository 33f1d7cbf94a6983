"""The files in which a host records its deploys, and what a rollback reads from two entries."""

import hashlib
import shlex
from dataclasses import replace

import pytest

from consul_docker_host.core.run import run
from pyinfra_deploy.executing.rollback import with_return_to
from pyinfra_deploy.operations import digest_of
from pyinfra_deploy.outcome import Outcome, State
from pyinfra_deploy.planning.hosts import Observed
from pyinfra_deploy.remote import script
from pyinfra_deploy.steps import releases
from pyinfra_deploy.steps.releases import History, Release, Result
from tests.support.observing import reading


def release(version, *, content="", family="deb", **more):
    digest = hashlib.sha256(f"{version}{content}{family}".encode()).hexdigest()
    given = {"time": "0000", "result": Result.UNFINISHED, "who": "ops@laptop", "file": f"{digest}.{family}"} | more
    return Release(name="host", version=version, family=family, digest=digest, **given)


def test_the_deb_and_the_rpm_of_a_version_are_one_release():
    assert release("1.1").is_same(release("1.1-1", family="rpm"))
    assert not release("1.1").is_same(release("1.2-1", family="rpm"))


def test_without_a_kept_file_only_a_repository_helps():
    history = History(family="deb", recorded=(release("1.0", file=""),))
    assert history.own_copy(release("1.0"), has_repository=False) is None
    assert history.own_copy(release("1.0"), has_repository=True) == history.recorded[0]


def test_the_plan_has_the_applications_that_differ_between_two_kept_packages():
    found = Observed(compared=Outcome(host="a", state=State.PLANNED), started=("db", "news", "shop"))
    have = release("1.1", programs="same", applications={"db": "1", "shop": "2", "news": "1"})
    wanted = release("1.0", programs="same", applications={"db": "1", "shop": "1"})
    seen = with_return_to(found, have, wanted, None, is_settled=True)
    assert (seen.applications, seen.restarts, seen.keeps_programs) == (("db", "shop"), ("shop",), True)
    assert with_return_to(found, have, wanted, "db", is_settled=True).applications == ("db",)
    assert not with_return_to(found, have, replace(wanted, programs="other"), None, is_settled=True).keeps_programs
    assert with_return_to(found, release("1.1"), wanted, None, is_settled=True).restarts is None


def write(directory, entries, *package, text=None):
    wanted = releases.as_text(entries)
    command = script.command("releases-write.sh", str(directory), digest_of(wanted), *map(str, package))
    return run(shlex.split(command), stdin=text or wanted, check=False).returncode


def read(directory):
    output = run(shlex.split(reading("read_releases", str(directory)))).stdout
    first, _, text = output.partition("\n")
    return tuple(releases.releases_in(text, first.split()[1:]))


def test_a_host_stores_its_record_and_only_the_packages_that_it_names(tmp_path):
    directory = tmp_path / "releases"
    first = release("1.0", applications={"shop": "1"})
    second = release("1.1")
    (tmp_path / "uploaded").write_text("package")
    assert read(directory) == ()
    assert write(directory, (first,), tmp_path / "uploaded", first.file) == 0
    assert read(directory) == (first,)
    assert write(directory, (replace(first, file=""), second), tmp_path / "uploaded", second.file) == 0
    assert sorted(path.name for path in directory.iterdir()) == sorted((second.file, "history.json"))
    assert write(directory, (), text="{") != 0
    assert read(directory)[1] == second
    (directory / second.file).unlink()
    assert read(directory)[1].file == ""


@pytest.mark.parametrize("text", ["", "{", "[]", '{"releases": [{"name": 1}]}', '{"releases": [{"result": "new"}]}'])
def test_a_damaged_record_is_empty(text):
    assert list(releases.releases_in(text, [])) == []


def test_a_record_cannot_name_another_file_or_control_a_terminal():
    text = releases.as_text((release("1.0\x1b[2J", file="../other.deb"),))
    (entry,) = releases.releases_in(text, ["../other.deb"])
    assert (entry.version, entry.file) == ("1.0 [2J", "")
