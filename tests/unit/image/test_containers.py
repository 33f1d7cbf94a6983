"""The applications' container images are preloaded or refused early, and the boot test has a plan for each."""

import base64
import dataclasses
import os

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.image import containers
from consul_docker_host.image.boot_test import first_boot
from consul_docker_host.image.containers import find_wanted, gather
from consul_docker_host.image.trial import plan_trial
from consul_docker_host.settings.load import project_settings
from consul_docker_host.settings.sources import parse_toml
from tests.image.kit import docker_archive
from tests.unit.image.test_disk import REQUEST
from tests.unit.kit import fake_program

# It has here:1 and arm:1, can pull remote:1, and writes the name into a saved file.
DOCKER = """#!/bin/sh
for last; do :; done
case "$1 $last" in
    'image here:1') echo amd64 ;;
    'image arm:1') echo arm64 ;;
    'pull remote:1') ;;
    save*) echo "$last" >"${2#--output=}" ;;
    *) echo 'pull access denied' >&2; exit 1 ;;
esac
"""


@pytest.fixture
def work(tmp_path, monkeypatch):
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/docker").write_text(DOCKER)
    (tmp_path / "bin/docker").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}/bin:{os.environ['PATH']}")
    return Workspace(own=tmp_path)


def source_of(work, more="", **services):
    text = ""
    for name, service in services.items():
        (work.project / name).mkdir(exist_ok=True)
        (work.project / name / "compose.yaml").write_text(f"services:\n  web: {{{service}}}\n")
        images = [f"{name}/{path.name}" for path in (work.project / name).glob("*.tar")]
        text += f'[[applications]]\nname = "{name}"\ndirectory = "{name}"\nimages = {images}\n'
    return parse_toml("cdh.toml", (text + more).encode())


def preloaded(work, more="", **images):
    source = source_of(work, more, **{name: f'image: "{image}"' for name, image in images.items()})
    wanted = find_wanted(work, project_settings(work, source), REQUEST, [source])
    return gather(wanted, work.project / "gathered", "amd64")


def save(work, application, name, architecture="amd64"):
    (work.project / application).mkdir()
    return docker_archive(name, bytes(4096), {}, work.project / application / "image.tar", architecture=architecture)


def test_files_of_one_name_are_all_preloaded_however_their_images_are_spelt(work):
    files = [save(work, "a", "nginx:latest"), save(work, "b", "docker.io/acme/b:1")]
    assert [path.resolve() for path in preloaded(work, a="docker.io/library/nginx", b="acme/b:1")] == files


def test_docker_provides_each_other_image_once(work):
    assert [path.read_text() for path in preloaded(work, a="here:1", b="remote:1", c="here:1")] == [
        "here:1\n",
        "remote:1\n",
    ]


@pytest.mark.parametrize(
    ("image", "reason"),
    [
        ("localhost:1/x", "no file .* has it, .* pull access denied"),
        ("arm:1", "for arm64, not for amd64"),
        (f"here@sha256:{'0' * 64}", "drops digests"),
        ("here:${TAG}", "a variable in its name has no value"),
    ],
)
def test_an_image_that_cannot_be_preloaded_is_refused_unless_its_application_needs_a_network(
    work, image, reason, capsys
):
    assert preloaded(work, '[test]\nneeds_network = ["a"]\n', a=image) == ()
    assert "hosts will pull it" in capsys.readouterr().err
    (work.project / "gathered").rmdir()
    with pytest.raises(BuildError, match=f"^cdh.toml:2: application a: .*{reason}"):
        preloaded(work, a=image)


@pytest.mark.parametrize(
    ("architecture", "code", "warning"),
    [("amd64", 0, ""), ("arm64", 0, "for arm64, not for amd64"), ("amd64", 1, "skopeo cannot get it: denied")],
)
def test_without_docker_only_a_complete_and_fitting_copy_of_skopeo_is_preloaded(
    work, monkeypatch, capsys, architecture, code, warning
):
    archive = save(work, "registry", "a:1", architecture)
    copy = f'cp {archive} "$(echo "$4" | cut -d: -f2)"; echo denied >&2; exit {code}'
    fake_program(work.project / "bin", "skopeo", copy)
    monkeypatch.setattr(containers, "find_program", {"skopeo": work.project / "bin/skopeo"}.get)
    files = preloaded(work, '[test]\nneeds_network = ["a"]\n', a="a:1")
    assert [path.read_bytes() for path in files] == ([] if warning else [archive.read_bytes()])
    assert warning in capsys.readouterr().err


def test_wrong_files_are_refused_together(work):
    save(work, "a", "a:1", "arm64")
    os.truncate(save(work, "b", "b:1"), 2000)
    both = r"(?s)^cdh.toml:4: applications.1.images: .* is for arm64.*\ncdh.toml:8: .* is not a complete archive"
    with pytest.raises(BuildError, match=both):
        preloaded(work, a="a:1", b="b:1")


def test_each_application_gets_a_round_and_those_with_one_port_get_different_ones(work):
    more = '[docker]\napplications = ["b"]\n[test]\nneeds_network = ["d", "sync"]\nvariables = { X = "$1" }\n'
    port = 'image: x, ports: ["80:80"]'
    source = source_of(work, more, a=port, b=port, c='image: x, command: ["${X}", "${KEY}"]', d="image: x")
    trial = plan_trial(work, project_settings(work, source))
    assert (trial.rounds, trial.left_out, trial.invented) == ((("b", "c"), ("a",)), ("d", "sync.service"), ("KEY",))
    config = first_boot(work, dataclasses.replace(REQUEST, trial=trial))
    assert config["runcmd"][0][-1].endswith(" b,c sync.service")
    (file,) = (each for each in config["write_files"] if each["path"].endswith("/c.env"))
    assert (file["permissions"], base64.b64decode(file["content"]).splitlines()[1]) == ("0600", b'X="$$1"')


def test_the_boot_test_names_a_database_that_the_image_does_not_start(work):
    settings = project_settings(work, source_of(work, db='image: x, volumes: ["./data:/data"]'))
    config = first_boot(work, dataclasses.replace(REQUEST, trial=plan_trial(work, settings)))
    assert (settings.docker.applications, config["runcmd"][0][-1].split()[-1]) == ((), "db")


def test_an_image_without_applications_boots_once(work):
    trial = plan_trial(work, project_settings(work))
    config = first_boot(work, dataclasses.replace(REQUEST, trial=trial))
    assert not [file for file in config["write_files"] if file["path"].endswith("rounds.json")]
