"""The Consul of `cdh test`, from a stand-in of HashiCorp's site. The programs are scripts that print a version."""

import hashlib
import shutil
import zipfile

import pytest

from consul_docker_host.acceptance import consul
from consul_docker_host.commands.build import read_settings
from consul_docker_host.consul_release.index import MIRROR_VARIABLE
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.sources import Given
from consul_docker_host.testbed import consul_binary
from tests.support.release_site import serving, write_index

MACHINE = consul_binary.architecture()


def program(version):
    return f"#!/bin/sh\necho 'Consul v{version}'\n"


def zipped(path, text, name="consul"):
    with zipfile.ZipFile(path, "w") as archive:
        archive.writestr(name, text)
    return path


def publish(site, *versions):
    for version in versions:
        (site / version).mkdir()
        path = zipped(site / version / f"consul_{version}_linux_{MACHINE}.zip", program(version))
        line = f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}\n"
        (site / version / f"consul_{version}_SHA256SUMS").write_text(line)
    write_index(site, [path.name for path in site.iterdir() if path.is_dir()])


def empty(site):
    shutil.rmtree(site)
    site.mkdir()


@pytest.fixture(autouse=True)
def builds(monkeypatch):
    """Give the list of the builds from source."""
    made = []
    monkeypatch.setattr(
        consul_binary, "build_program", lambda _, __, target, **___: made.append(target.write_text(program("1.14.11")))
    )
    return made


@pytest.fixture(autouse=True)
def site(tmp_path, monkeypatch):
    monkeypatch.delenv(consul_binary.VARIABLE, raising=False)
    (tmp_path / "site").mkdir()
    with serving(tmp_path / "site") as variables:
        for name, value in variables.items():
            monkeypatch.setenv(name, value)
        yield tmp_path / "site"


@pytest.fixture
def choose(tmp_path_factory):
    def chosen(*pairs, file="", strict=False):
        table = read_settings(Workspace(), Given(pairs=tuple(f"consul.{pair}" for pair in pairs))).consul.model_dump()
        return consul.choose(table, file=str(file), is_strict=strict, folder=tmp_path_factory.mktemp("scratch"))

    return chosen


@pytest.fixture
def scripts_count(monkeypatch):
    """Let a script pass for a program of this machine."""
    monkeypatch.setattr(consul, "is_program", lambda _: True)
    monkeypatch.setattr(consul, "architecture_of", lambda _: MACHINE)


@pytest.mark.parametrize(
    ("pairs", "version"),
    [
        ((), "2.1.10"),
        (("run=container",), "1.22.7"),
        (("version=2.1",), "2.1.10"),
        (("version=2.1.9",), "2.1.9"),
        (("version=2.1", "run=container", "image=hashicorp/consul:2.1.9"), "2.1.9"),
        (("version=2.1", "run=container", "image=acme/agent:7.0.1"), "2.1.10"),
    ],
)
def test_it_is_the_consul_that_the_hosts_run(site, choose, capsys, pairs, version):
    publish(site, "1.22.7", "2.1.9", "2.1.10")
    found = choose(*pairs, strict=True)
    assert (str(found), found.program.read_text()) == (f"Consul {version}", program(version))
    assert capsys.readouterr().err == ""


@pytest.mark.parametrize(
    ("pairs", "wanted"),
    [(("version=2.1",), "2.1 of consul.version"), (("version=1.14.1",), "1.14.1 of")],
)
def test_without_the_site_it_is_built_from_source_unless_strict(choose, builds, capsys, pairs, wanted):
    with pytest.raises(
        BuildError, match=f"needs Consul {wanted}.*\n.*File not found .proxy: none.\n  give Consul .* --consul FILE"
    ):
        choose(*pairs, strict=True)
    assert builds == []
    found = choose(*pairs)
    assert str(found).startswith(f"Consul 1.14.11, not {wanted}")
    assert found.program.read_text() == program("1.14.11")
    assert f"runs Consul 1.14.11, which can be built from source, not {wanted}" in capsys.readouterr().err


def test_an_image_whose_tag_is_a_date_names_no_version_of_consul():
    table = {"run": "container", "image": "registry.example/consul:20261231.1.0", "version": "2.1"}
    assert consul.wanted_by(table) == consul.Wanted(version="2.1", key="consul.version")


def test_without_a_version_a_strict_run_still_needs_no_site(choose, capsys):
    assert str(choose(strict=True)) == "Consul 1.14.11, not 2.1 of the defaults"
    assert "runs Consul 1.14.11, which can be built from source, not 2.1" in capsys.readouterr().err


@pytest.mark.parametrize("version", ["1.14", "1.14.11"])
def test_the_build_from_source_is_enough_for_its_own_version(choose, version):
    assert str(choose(f"version={version}", strict=True)) == "Consul 1.14.11"


def test_a_warm_cache_needs_no_site(site, choose, capsys):
    publish(site, "2.1.9", "2.1.10", "2.0.3")
    for version in ("2.1.10", "2.1.9", "2.0.3"):
        choose(f"version={version}")
    empty(site)
    assert [choose(f"version={each}", strict=True).version for each in ("2.1.9", "2.1")] == ["2.1.9", "2.1.10"]
    assert "runs Consul 2.1.10, which may not be the newest of 2.1" in capsys.readouterr().err
    write_index(site, ["2.1.11"])
    assert choose("version=2.1", strict=True).version == "2.1.10"


def test_a_changed_archive_and_a_wrong_mirror_are_errors_not_outages(site, choose, monkeypatch):
    publish(site, "2.1.0")
    zipped(site / f"2.1.0/consul_2.1.0_linux_{MACHINE}.zip", "another")
    with pytest.raises(BuildError, match="its SHA-256 is"):
        choose("version=2.1")
    monkeypatch.setenv(MIRROR_VARIABLE, "/srv/mirror")
    with pytest.raises(BuildError, match="is not an http or https URL"):
        choose("version=2.1")


def test_the_variable_of_the_suites_takes_precedence(site, choose, monkeypatch):
    publish(site, "2.0.3", "2.1.0")
    monkeypatch.setenv(consul_binary.VARIABLE, "2.0.3")
    assert str(choose("version=2.1")) == "Consul 2.0.3, not 2.1 of consul.version"


def deb_of(folder, name, text):
    for path, content in {name: text, "DEBIAN/control": "Package: consul\nVersion: 1\nArchitecture: all\n"}.items():
        (folder / "tree" / path).parent.mkdir(parents=True)
        (folder / "tree" / path).write_text(content)
    run(["dpkg-deb", "--nocheck", "-Znone", "--build", str(folder / "tree"), str(folder / "consul.deb")])
    return folder / "consul.deb"


@pytest.mark.usefixtures("scripts_count")
@pytest.mark.parametrize("form", ["program", "zip", "deb"])
def test_a_file_is_used_and_images_are_cached_by_its_content(tmp_path, choose, form):
    text, file = program("2.1.0-rc1"), tmp_path / "given"
    file.write_text(text)
    plain = choose(file=file, strict=True)
    if form != "program":
        file = zipped(file, text) if form == "zip" else deb_of(tmp_path, "usr/bin/consul", text)
    found = choose("version=2.1", file=file, strict=True)
    assert (str(found), found.package_version, found.program.read_text()) == ("Consul 2.1.0-rc1", "2.1.0~rc1", text)
    assert found.program.parent.name == plain.program.parent.name
    assert found.program.parent.name != choose(file=zipped(file, f"{text}\n")).program.parent.name


@pytest.mark.usefixtures("scripts_count")
def test_a_file_of_another_version_is_named_and_refused_if_strict(tmp_path, choose, capsys):
    file = zipped(tmp_path / "consul.zip", program("2.1.10"))
    with pytest.raises(BuildError, match=r"consul\.zip: is Consul 2\.1\.10, not 2\.1\.1 of consul\.version"):
        choose("version=2.1.1", file=file, strict=True)
    assert str(choose("version=2.0", file=file)) == "Consul 2.1.10, not 2.0 of consul.version"
    assert "is Consul 2.1.10, not 2.0 of consul.version" in capsys.readouterr().err


@pytest.mark.usefixtures("scripts_count")
def test_a_program_that_prints_no_version_is_refused(tmp_path, choose):
    with pytest.raises(BuildError, match=r"consul\.zip: `consul version` prints nothing, and exits with 0\n  \w"):
        choose(file=zipped(tmp_path / "consul.zip", "#!/bin/sh\n"))


@pytest.mark.usefixtures("scripts_count")
def test_an_unsupported_consul_is_refused(tmp_path, choose):
    with pytest.raises(BuildError, match=r"is Consul 1\.13\.9, which is not supported\n  give one of 1\.14 to"):
        choose(file=zipped(tmp_path / "consul.zip", program("1.13.9")))


@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("missing", "is not a readable file"),
        ("site", "is not a readable file"),
        ("empty", "has no program for Linux"),
        ("script", "has no program for Linux"),
        ("s390x", "is built for another architecture"),
        ("nomad.zip", "is not a complete zip with the program consul"),
        ("cut.zip", "is not a complete zip with the program consul"),
    ],
)
def test_a_wrong_file_is_refused_by_its_name(tmp_path, choose, name, message):
    (tmp_path / "empty").touch()
    (tmp_path / "script").write_text(program("2.1.0"))
    (tmp_path / "s390x").write_bytes(b"\x7fELF" + bytes(14) + b"\x16\x00")
    (tmp_path / "cut.zip").write_bytes(zipped(tmp_path / "nomad.zip", "x", "nomad").read_bytes()[:40])
    with pytest.raises(BuildError) as raised:
        choose(file=tmp_path / name)
    assert raised.value.message == f"--consul {tmp_path / name}: {message}"
    assert raised.value.hint


def test_a_deb_without_consul_is_refused(tmp_path, choose):
    with pytest.raises(BuildError, match="has no program /usr/bin/consul"):
        choose(file=deb_of(tmp_path, "usr/bin/nomad", "x"))


@pytest.mark.parametrize(
    ("running", "wanted", "acl", "expected"),
    [
        ("1.14.11", "1.14", "deny", (False, True, True)),
        ("1.14.11", "2.1", "deny", (False, True, False)),
        ("1.14.11", "", "allow", (False, False, False)),
        ("1.16.7", "1.16", "deny", (False, False, False)),
        ("2.1.0", "2.1", "deny", (True, False, False)),
    ],
)
def test_the_checks_learn_what_an_old_consul_cannot_do(running, wanted, acl, expected):
    table = {"version": wanted, "acl": acl, "run": "package", "image": "hashicorp/consul:1.22.7"}
    limits = consul.limits_of({"consul": table, "services": [{"name": "ssh"}]}, running)
    assert (limits.has_dns_token, bool(limits.unregistered), limits.is_on_real_hosts) == expected
