"""The table [image] says what flags say; a flag overrides it, and an error names the line of its key."""

import contextlib
from pathlib import Path

import pytest

from consul_docker_host.commands import image
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.invocation import Invocation, started_as
from consul_docker_host.image import Place
from consul_docker_host.settings.sources import Given, project_file

DECLARED = """[image]
suite = "bookworm"
format = "raw"
size = "8G"
files = ["more"]
scripts = ["a.sh"]
preload = ["a.tar"]
"""


@pytest.fixture
def request_of(tmp_path, monkeypatch):
    """Give a function that returns the request for a cdh.toml and flags, from a subdirectory of the project."""
    (tmp_path / "more/etc").mkdir(parents=True)
    for name in ("more/etc/motd", "a.sh", "more/b.sh"):
        (tmp_path / name).write_text("true\n")
    (tmp_path / "a.tar").write_bytes(b"\x28\xb5\x2f\xfd")
    made = []
    monkeypatch.chdir(tmp_path / "more")
    monkeypatch.setattr(image, "build_into", lambda *_, **__: None)
    monkeypatch.setattr("consul_docker_host.image.request.own_deb", lambda *_: Path("own.deb"))
    place = contextlib.nullcontext(Place(scratch=tmp_path))
    monkeypatch.setattr("consul_docker_host.image.open_place", lambda *_, **__: place)
    monkeypatch.setattr("consul_docker_host.image.make_image", lambda _, asked, *__, **___: made.append(asked) or ())

    def request_of(text, *pairs, **flags):
        (tmp_path / "cdh.toml").write_text(text)
        image.make_image(proof=False, settings=Given(found=project_file(), pairs=pairs), **flags)
        return made[-1]

    with started_as(Invocation(command="cdh", project=tmp_path)):
        yield request_of


def test_the_default_is_debian_13(request_of):
    asked = request_of("")
    assert (asked.suite, asked.format) == ("trixie", "qcow2")


def test_the_paths_of_the_table_are_relative_to_the_project(request_of, tmp_path):
    asked = request_of(DECLARED)
    assert (asked.suite, asked.format, asked.size) == ("bookworm", "raw", 8 << 30)
    assert (asked.scripts, asked.preload) == ((tmp_path / "a.sh",), (tmp_path / "a.tar",))
    assert "etc/motd" in [file.path for file in asked.files]


def test_a_flag_overrides_its_key(request_of, tmp_path):
    asked = request_of(DECLARED.replace('["more"]', "[]"), suite="trixie", format="qcow2", script="b.sh")
    assert (asked.suite, asked.format, asked.scripts) == ("trixie", "qcow2", (tmp_path / "more/b.sh",))
    assert request_of('[image]\nbase = "gone.raw"\n', suite="trixie").base is None
    with pytest.raises(BuildError, match=r"^--base gone.raw: no such file$"):
        request_of(DECLARED, base="gone.raw")
    with pytest.raises(BuildError, match=r"^--set: image.size: 1G: "):
        request_of(DECLARED, "image.size=1G")


@pytest.mark.parametrize(
    ("line", "error"),
    [
        ('suite = "trixy"', "suite: trixy: unknown suite"),
        ('format = "vmdk"', "format: 'vmdk' is not valid"),
        ('size = "1G"', "size: 1G: must be between"),
        ('architecture = "x"', "architecture: x: images cannot be made"),
        ('base = "gone"', "base: /.*/gone: no such file"),
        ('consul = "gone"', "consul: /.*/gone: no such file"),
        ('files = ["gone"]', "files: /.*/gone: no such directory"),
        ('scripts = ["gone"]', "scripts: /.*/gone: no such file"),
        ('preload = ["gone"]', "preload: /.*/gone: no such file"),
        ('preload = ["a.sh"]', "preload: /.*/a.sh: is not a complete archive"),
        ('bios = true\nbase = "a.tar"', "bios: cannot be combined with base"),
    ],
)
def test_an_error_names_the_line(request_of, line, error):
    with pytest.raises(BuildError, match=rf"^\.\./cdh.toml:2: image\.{error}"):
        request_of(f"[image]\n{line}\n")
