"""What a build says about an application beyond its own rules: Compose's verdict, warnings, needs and limits."""

import os

import pytest

from consul_docker_host.build import last
from consul_docker_host.build.artefacts import overlay_keys
from consul_docker_host.commands.build import build_into
from consul_docker_host.core import programs
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.package import overlay_files
from consul_docker_host.package.application_review import review
from consul_docker_host.package.applications import render_applications
from consul_docker_host.settings.load import project_settings
from consul_docker_host.settings.sources import Given
from tests.support.programs import conda

SHOP = '[[applications]]\nname = "shop"\ndirectory = "shop"\n'
VALIDATED = "application shop: validated by Docker Compose "


def web(*lines, top=""):
    return "services:\n  web:\n    image: shop:1\n" + "".join(f"    {line}\n" for line in lines) + top


@pytest.fixture(autouse=True)
def plugin(tmp_path, monkeypatch):
    """Give the path of the only Compose that a build can find; nothing is there yet."""
    monkeypatch.setattr(programs, "PLUGIN_DIRECTORIES", ())
    monkeypatch.setattr("consul_docker_host.core.run.SYSTEM_PATH", "")
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path / "docker"))
    (tmp_path / "docker/cli-plugins").mkdir(parents=True)
    return tmp_path / "docker/cli-plugins/docker-compose"


@pytest.fixture(scope="module")
def real_compose():
    return conda.COMPOSE.path()


@pytest.fixture
def _with_compose(plugin, real_compose):
    plugin.symlink_to(real_compose)


def install_stand_in(plugin, version="2.40.0", config="exit 0"):
    plugin.write_text(f'#!/bin/sh\n[ "$1" = version ] && echo {version} && exit\n{config}\n')
    plugin.chmod(0o755)


def project(folder, compose, files=(), more=""):
    for name, content in {"../cdh.toml": SHOP + more, "compose.yaml": compose, **dict(files)}.items():
        (path := (folder / "shop" / name).resolve()).parent.mkdir(parents=True, exist_ok=True)
        path.write_text(content)
    work = Workspace(own=folder)
    return project_settings(work, folder / "cdh.toml"), work


def notes(*arguments, **named):
    made = project(*arguments, **named)
    render_applications(*made)
    return review(*made)


def refusal(*arguments, **named):
    with pytest.raises(BuildError) as caught:
        notes(*arguments, **named)
    return str(caught.value)


@pytest.mark.slow
@pytest.mark.usefixtures("_with_compose")
@pytest.mark.parametrize(
    ("compose", "part"),
    [
        (web("container_name: web", "deploy: {replicas: 2}"), "must be unique"),
        (web('volumes: ["/srv:/srv:ro:z"]', "env_file: [.env, /etc/a.env]", "command: ${A:?}"), "too many colons"),
        (web("env_file: web.env"), "shop/web.env: line 2"),
        (web("zork: 1"), "validating shop/compose.yaml"),
        (web("ports: ['${PORT}']"), "http"),
    ],
)
@pytest.mark.needs("micromamba")
def test_compose_refuses_with_the_real_paths_and_without_values(tmp_path, compose, part):
    text = refusal(tmp_path, compose, {"web.env": 'TITLE="My shop\n'}, 'variables = {PORT = "http"}')
    assert part in text
    assert "My shop" not in text


@pytest.mark.slow
@pytest.mark.usefixtures("_with_compose")
@pytest.mark.parametrize(
    ("lines", "is_validated"),
    [
        (("ports: ['${PORT}:80']", "volumes: ['${DATA:?}:/a']", "cpus: $CPUS", "environment: [A=$A]"), True),
        (("env_file: [.env, HOST/a.env, '${STAGE}.env', {path: HOST/a.env.local, required: false}]",), True),
        (("label_file: HOST/a.env",), True),
        (("tty: ${TTY}",), False),
        (("cgroup: ${CGROUP}",), False),
        (("tty: ${A:-true}", "command: $A"), False),
        (("env_file: web.env",), False),
        (("extends: {file: HOST/a.env, service: a}",), False),
    ],
)
@pytest.mark.needs("micromamba")
def test_what_only_hosts_have_is_not_read_and_fails_no_build(tmp_path, monkeypatch, lines, is_validated):
    monkeypatch.setenv("PORT", "not a port")
    files = {**dict.fromkeys(("../a.env", "../a.env.local", ".env"), 'A="open'), "web.env": "A=${B:?}"}
    found = notes(tmp_path, web(*lines).replace("HOST", str(tmp_path)), files, 'exclude = [".env"]')
    assert found.lines[0].startswith(VALIDATED if is_validated else "application shop: not validated")


@pytest.mark.slow
@pytest.mark.usefixtures("_with_compose")
@pytest.mark.needs("micromamba")
def test_a_dependency_in_a_profile_is_a_warning_because_a_host_may_select_it(tmp_path):
    compose = web("depends_on: [db]", top="  db: {image: 'db:1', profiles: [local]}\n")
    (warning,) = notes(tmp_path, compose).warnings
    assert "COMPOSE_PROFILES" in warning
    assert notes(tmp_path, compose, more='variables = {COMPOSE_PROFILES = "local"}').warnings == ()


@pytest.mark.parametrize("version", ["", "1.29.2"])
def test_without_compose_2_the_build_says_so_and_only_a_near_miss_is_an_error(tmp_path, plugin, version):
    if version:
        install_stand_in(plugin, version)
    found = notes(tmp_path, web("zork: 1"))
    assert found.lines == ("application shop: not validated by Docker Compose: version 2 or later is not installed",)
    assert "unknown key 'zork', which Compose has not validated" in found.warnings[0]
    assert "did you mean ports?" in refusal(tmp_path, web("port: [80]"))
    assert "unknown key 'zork'" in refusal(tmp_path, "zork: 1\n")


def test_a_key_that_compose_accepts_is_a_warning(tmp_path, plugin):
    install_stand_in(plugin)
    (warning,) = notes(tmp_path, web("post_stop: []")).warnings
    assert warning.startswith(
        "shop/compose.yaml:4: services.web has the unknown key 'post_stop', which Compose accepts"
    )


@pytest.mark.parametrize("config", ["exit 2", "echo Additional property post_start is not allowed >&2; exit 15"])
def test_a_compose_that_crashes_or_is_too_old_fails_no_build(tmp_path, plugin, config):
    install_stand_in(plugin, config=config)
    assert "not validated" in notes(tmp_path, web("post_start: []")).lines[0]


def test_installing_compose_causes_a_new_build(tmp_path, plugin):
    work = Workspace(own=tmp_path)
    before = last.build_key(work, backend="nfpm", targets=())
    install_stand_in(plugin)
    assert last.build_key(work, backend="nfpm", targets=()) != before


@pytest.mark.slow
def test_a_build_prints_the_review(tmp_path, capsys, monkeypatch):
    monkeypatch.undo()
    project(tmp_path, web("volumes: [./a:/a:ro]"), {"a": ""})
    build_into(Workspace(own=tmp_path), "deb", backend="nfpm", settings=Given(files=(str(tmp_path / "cdh.toml"),)))
    assert "validated by Docker Compose" in capsys.readouterr().out


FILES = dict.fromkeys(("seed.bak", "README.md", "empty/.gitkeep", "dumps/a", "dumps/b.bak", "ok/a"), "")
LONG = "{type: bind, source: ./empty, target: /a, bind: {create_host_path: false}}"


@pytest.mark.parametrize(
    ("compose", "part"),
    [
        (web().replace(":1", ":latest"), "shop:latest has no fixed version"),
        (web().replace("shop:1", "registry:5000/shop"), "registry:5000/shop has no fixed version"),
        (web("build: .", "pull_policy: never"), "hosts build no images"),
        (web("volumes: [./seed.bak:/a]"), "shop/seed.bak is mounted"),
        (web("volumes: [./README.md:/a:ro]"), "shop/README.md is mounted"),
        (web("volumes: [./dumps:/a:ro]"), "shop/dumps/b.bak is mounted"),
        (web(f"volumes: [{LONG}]"), "shop/empty is mounted"),
        (web("volumes: [./htpasswd:/a:ro]"), "shop/htpasswd is mounted"),
        (web("env_file: web.env"), "shop/web.env:2: the value of COUPON has a $"),
    ],
)
def test_what_may_not_work_on_a_host_is_a_warning(tmp_path, compose, part):
    (warning,) = notes(tmp_path, compose, {**FILES, "web.env": "A='$b'\nCOUPON=10$off\n"}).warnings
    assert part in warning
    assert "off" not in warning


def test_an_ordinary_project_has_no_warning_and_lists_what_hosts_must_have(tmp_path):
    top = "  b: {image: 'b@sha256:ab'}\n  c: {image: $IMAGE}\nnetworks: {edge: {external: true}, own: }\n"
    top += "volumes: {db: {external: true, name: old}, unused: {external: true}}\n"
    mounts = "volumes: [./ok:/a:ro, ./empty:/b, ./new:/c, ./dumps:/d:ro, db:/e]"
    compose = web(mounts, "networks: [edge, own]", "env_file: web.env", top=top).replace(":1", ":$TAG")
    found = notes(tmp_path, compose, {**FILES, "web.env": "A=$TAG"}, 'exclude = ["dumps"]\nvariables = {TAG = "1"}')
    assert found.warnings == ()
    assert found.lines[1] == "application shop needs on each host: variable IMAGE, network edge, volume old"


def test_one_container_name_in_two_applications_is_a_warning(tmp_path):
    (warning,) = notes(tmp_path, web("container_name: db"), more=SHOP.replace('e = "shop"', 'e = "blog"')).warnings
    assert "shop and blog" in warning


def test_a_dns_server_is_told_to_name_an_address(tmp_path):
    assert "${ADDRESS}:53:53" in refusal(tmp_path, web("ports: [53:53/udp]"))


def test_compose_files_beyond_the_limits_are_refused(tmp_path):
    bomb = "x-0: &a0 a\n" + "".join(f"x-{n + 1}: &a{n + 1} [{f'*a{n}, ' * 10}]\n" for n in range(5))
    assert refusal(tmp_path, bomb + web()).startswith("shop/compose.yaml:6: has more than 50,000 ")
    assert refusal(tmp_path, web() + "#" * 2**20).startswith("shop/compose.yaml: is larger than 1 MiB")


def test_too_many_or_too_large_files_are_refused_before_one_is_read(tmp_path, monkeypatch):
    settings, work = project(tmp_path, web(), {f"data/{n}": "" for n in range(3)})
    monkeypatch.setattr(overlay_files, "file_digest", pytest.fail)
    for path in (tmp_path / "shop/data").iterdir():
        os.truncate(path, 250 << 20)
    with pytest.raises(BuildError, match=r'shop/data/2: .* more than 512 MiB\n.*"data" .* to exclude'):
        overlay_keys(work, settings)
    monkeypatch.setattr(overlay_files, "MOST_FILES", 2)
    with pytest.raises(BuildError, match=r"shop/data/1: .* more than 2 files"):
        render_applications(settings, work)
