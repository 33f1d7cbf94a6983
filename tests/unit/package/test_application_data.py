"""An application's data: what `exclude` leaves out, and what the build says about databases, names and volumes."""

import os
import re

import pytest

from consul_docker_host.build import last
from consul_docker_host.commands.build import build_into
from consul_docker_host.core.content import read_content
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.package.applications import needs_of, notes_of, render_applications
from consul_docker_host.package.plan import APPLICATIONS
from consul_docker_host.settings.load import project_settings
from consul_docker_host.settings.sources import Given, read_toml

SHOP = '[[applications]]\nname = "shop"\ndirectory = "shop"\n'
WEB = "services:\n  web:\n    image: shop:1\n"
SQLITE = "SQLite format 3\0"
POSTGRES = {"data/pg/PG_VERSION": "17", "data/pg/base/1": "rows", "data/pg/inner.db": SQLITE}


@pytest.fixture(autouse=True)
def _in_project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("COMPOSE_PROJECT_NAME", raising=False)


def project(folder, compose=WEB, files=(), more=""):
    """Write a project with one application, and return its settings and workspace."""
    for name, content in {"../cdh.toml": SHOP + more, "compose.yaml": compose, **dict(files)}.items():
        (path := (folder / "shop" / name).resolve()).parent.mkdir(parents=True, exist_ok=True)
        path.write_text(content)
    work = Workspace(own=folder)
    return project_settings(work, folder / "cdh.toml"), work


def mounting(mount, rest=""):
    return f"{WEB}    volumes: [{mount}]\n{rest}"


def shipped(settings, work):
    return {
        file.path.removeprefix(APPLICATIONS): read_content(file.content) for file in render_applications(settings, work)
    }


def warnings(folder, *arguments, **named):
    return notes_of(*project(folder, *arguments, **named), [read_toml(folder / "cdh.toml")]).warnings


def refusals(folder, *arguments, **named):
    """Return each error of a build that is refused, without the line that declares files harmless."""
    with pytest.raises(BuildError) as caught:
        shipped(*project(folder, *arguments, **named))
    return re.split(r"\n(?! )", str(caught.value).partition("\n  if everybody may read")[0])


def built(folder, capsys):
    capsys.readouterr()
    build_into(Workspace(own=folder), "deb", backend="nfpm", settings=Given(files=(str(folder / "cdh.toml"),)))
    return capsys.readouterr()


def test_excluded_paths_are_not_read_and_the_patterns_are_shipped(tmp_path):
    compose = mounting("./data:/a, ./state.json:/b", "    env_file: .env\n")
    files = {**POSTGRES, ".env": "PASSWORD=a", "a/b.log": "", "a/c": ""}
    settings, work = project(tmp_path, compose, files, 'exclude = ["./data/", "**/*.log", ".env", "state.json"]')
    os.mkfifo(tmp_path / "shop/data/pipe")
    found = shipped(settings, work)
    assert set(found) == {"shop/compose.yaml", "shop/a/c", "shop.files", "shop.exclude", "index.json"}
    assert found["shop.exclude"] == b"./data/\n**/*.log\n.env\nstate.json\n"
    assert "shop.exclude" not in shipped(*project(tmp_path / "other", more="exclude = []"))


@pytest.mark.parametrize(
    ("pattern", "reason"),
    [
        ("", "is empty"),
        ("/srv/data", "is an absolute path"),
        ("a/../b", "has .."),
        ("!data", "begins with !"),
        ("a\\nb", "control character"),
        *((pattern, "the whole directory") for pattern in (".", "./", "*", "**/*")),
        ("*.yaml", "the Compose file compose.yaml"),
    ],
)
def test_a_bad_pattern_is_refused_with_its_line(tmp_path, pattern, reason):
    with pytest.raises(BuildError, match=rf"cdh.toml:4: applications.1.exclude.2: .*{re.escape(reason)}"):
        project(tmp_path, more=f'exclude = ["data", "{pattern}"]')


@pytest.mark.parametrize(
    "rest", ["    env_file: a/b\n", "include: [a/b]\n", "    configs: [c]\nconfigs: {c: {file: a/b}}\n"]
)
def test_a_file_that_compose_reads_must_not_be_excluded(tmp_path, rest):
    with pytest.raises(BuildError, match=r"compose.yaml:\d: a/b is left out by exclude"):
        shipped(*project(tmp_path, WEB + rest, {"a/b": ""}, 'exclude = ["a"]'))


def test_a_link_does_not_bring_excluded_data_back(tmp_path):
    settings, work = project(tmp_path, files=POSTGRES, more='exclude = ["data/pg"]')
    (tmp_path / "shop/current").symlink_to("data")
    with pytest.raises(BuildError, match="shop/current/pg: leads to data/pg, which is excluded"):
        shipped(settings, work)


def test_a_file_that_cannot_be_shipped_gets_the_advice_to_exclude_it(tmp_path):
    settings, work = project(tmp_path, files=POSTGRES)
    os.mkfifo(tmp_path / "shop/data/pipe")
    with pytest.raises(BuildError, match=r'add "data/pipe" or a directory above it to exclude'):
        shipped(settings, work)


BOUND = "volumes: {v: {driver_opts: {type: none, o: bind, device: %s}}}\n"


@pytest.mark.parametrize(
    "compose",
    [
        *map(mounting, ("./data/pg:/a", "./data/:/a:z", ".:/a", "./data/pg/base:/a")),
        *map(mounting, ('"${D:-./data}:/a"', '"${D:?why}:/a"', '"./data/p$D:/a"', '"${PWD}/data:/a"')),
        mounting("{type: bind, source: data, target: /a, read_only: false}"),
        mounting("./data:/a", "    profiles: [db]\n  other: {image: a}\n"),
        mounting("v:/a", BOUND % "./data"),
        mounting("v:/a", BOUND % '"${PWD}/data"'),
    ],
)
def test_a_database_below_a_writable_mount_is_refused_once(tmp_path, compose):
    (found,) = refusals(tmp_path, compose, POSTGRES, 'exclude = ["logs"]')
    assert found.startswith("shop/compose.yaml:4: ")
    assert "PostgreSQL database shop/data/pg" in found
    assert found.endswith('exclude = ["logs", "data/pg"]')


@pytest.mark.parametrize(
    "compose",
    [
        *map(mounting, ('"./data:/a:ro,z"', '"${D:-./data}:/a:ro"', "./data:/a, ./data:/a:ro")),
        mounting("{type: bind, source: data, target: /a, read_only: true}"),
        mounting("v:/a:ro", BOUND % "./data"),
    ],
)
def test_a_database_that_containers_only_read_is_packaged(tmp_path, compose):
    assert "shop/data/pg/base/1" in shipped(*project(tmp_path, compose, POSTGRES))


@pytest.mark.parametrize("mount", ["", "./dat:/a", "/data:/a", '"/srv/$D:/a"', '"./b/$D:/a"', '"${D:-./b}:/a"'])
def test_a_database_that_nothing_mounts_is_refused_until_it_is_declared(tmp_path, mount):
    project(tmp_path, files=POSTGRES)
    (tmp_path / "shop/data/pg/base/1").chmod(0o600)
    (found,) = refusals(tmp_path, mounting(mount))
    assert found.startswith("shop/data/pg: this PostgreSQL database would be in the package")
    declared = project(tmp_path, mounting(mount), more='[package]\nharmless = ["shop/data/pg"]')
    assert "shop/data/pg/base/1" in shipped(*declared)


def test_the_advised_line_leaves_out_all_databases_and_their_journals(tmp_path):
    files = {
        "sub/c.yaml": "name: other\nservices:\n  db: {image: a, volumes: ['./a[1].db:/a', ./b:/b]}\n",
        "sub/a[1].db": SQLITE,
        "sub/a[1].db-wal": "",
        "sub/b/dump.rdb": "REDIS0011",
        "sub/b/redis.conf": "",
    }
    compose = WEB + "include: [sub/c.yaml]\n"
    first, second = refusals(tmp_path, compose, files)
    assert first.startswith("shop/sub/c.yaml:3: ")
    assert "Docker creates a directory" in first
    line = second[second.index("exclude = ") :]
    kept = {"shop/compose.yaml", "shop/sub/c.yaml", "shop/sub/b/redis.conf", "shop.files", "shop.exclude", "index.json"}
    assert set(shipped(*project(tmp_path, compose, files, line))) == kept


def test_the_journal_of_an_excluded_database_is_refused(tmp_path):
    (found,) = refusals(tmp_path, mounting(".:/a"), {"a.db": SQLITE, "a.db-wal": ""}, 'exclude = ["a.db"]')
    assert found.endswith('exclude = ["a.db", "a.db-wal"]')


def test_a_database_that_is_the_whole_directory_has_to_move(tmp_path):
    (found,) = refusals(tmp_path, mounting(".:/a"), {"PG_VERSION": "17"})
    assert "move it into a subdirectory" in found


@pytest.mark.parametrize(
    ("compose", "env", "more", "place"),
    [
        ("name: old\n" + WEB, "", "", "shop/compose.yaml:1"),
        ("name: ${COMPOSE_PROJECT_NAME:-old}\n" + WEB, "", "", "shop/compose.yaml:1"),
        (WEB, "A=1\r\nexport COMPOSE_PROJECT_NAME = 'old' # why\r\n", "", "shop/.env:2"),
        (WEB, "COMPOSE_PROJECT_NAME=shop\nCOMPOSE_PROJECT_NAME=old", 'exclude = [".env"]', "shop/.env:2"),
        (WEB, "", '[test]\nvariables = { COMPOSE_PROJECT_NAME = "old" }', "cdh.toml:5"),
    ],
)
def test_another_project_name_gets_a_warning(tmp_path, compose, env, more, place):
    (found,) = warnings(tmp_path, compose, {".env": env}, more)
    assert found.partition(": ")[0].endswith(place)
    assert 'name = "old"' in found


@pytest.mark.parametrize("name", ["shop", "${COMPOSE_PROJECT_NAME}", "${A:-shop}"])
def test_the_same_project_name_gets_no_warning(tmp_path, name):
    env = "COMPOSE_PROJECT_NAME=shop\n# COMPOSE_PROJECT_NAME=old\n"
    assert warnings(tmp_path, f"name: {name}\n{WEB}", {".env": env}) == ()


def test_the_needs_have_the_places_of_data_and_the_images_of_hooks_and_mounts(tmp_path):
    mounts = """db:/a, /b, ./c:/c, /srv/d:/d, "${E}:/e", db:/f, ./g:/g:ro, fast:/h, {type: tmpfs, target: /i},
      /var/run/docker.sock:/j, /dev/dri:/k, /etc/localtime:/l, nfs:/m, {type: image, source: "pages:1", target: /n}"""
    rest = """    pre_start: [{image: "hook:${TAG:-1}"}, {command: a}]
volumes: {db: , fast: {driver_opts: {type: tmpfs}}, nfs: {driver_opts: {type: nfs}}}
"""
    settings, work = project(tmp_path, mounting(mounts, rest))
    needs = needs_of(settings.applications[0], settings, work)
    assert needs.data == ("volume db", "an anonymous volume at /b", "./c", "/srv/d", "${E}")
    assert needs.images == ("hook:1", "pages:1", "shop:1")
    assert notes_of(*project(tmp_path)).lines == ()


@pytest.mark.parametrize(
    ("keys", "data"),
    [
        ("volumes: ['rows:/rows', './pages:/cache/pages']", ("volume rows", "./pages")),
        (
            "volumes: ['rows:/rows', './pages:/cache/pages'], labels: {consul-docker-host.disposable: /cache}",
            ("volume rows",),
        ),
        ("volumes: ['rows:/rows', /cache], labels: ['consul-docker-host.disposable=/rows, /cache']", ()),
        ("volumes: ['rows:/cached'], labels: {consul-docker-host.disposable: /cache}", ("volume rows",)),
    ],
)
def test_a_disposable_path_is_no_data(tmp_path, keys, data):
    settings, work = project(tmp_path, f"services: {{db: {{image: 'db:1', {keys}}}}}\nvolumes: {{rows: }}")
    assert needs_of(settings.applications[0], settings, work).data == data


def test_a_refused_build_still_warns_of_the_name_in_the_env_file(tmp_path, capsys):
    project(tmp_path, files={".env": "COMPOSE_PROJECT_NAME=old\n"})
    with pytest.raises(BuildError, match="must not be in the package"):
        built(tmp_path, capsys)
    assert "warning: shop/.env:1: " in capsys.readouterr().err


@pytest.mark.slow
def test_a_build_that_is_up_to_date_repeats_its_notes_and_ignores_excluded_files(tmp_path, capsys, monkeypatch):
    _, work = project(tmp_path, mounting("./data:/a").replace(":1", ""), more='exclude = ["logs", ".env"]')
    first = built(tmp_path, capsys)
    assert "warning: shop/compose.yaml:3: " in first.err
    assert "application shop keeps data in ./data" in first.out
    (tmp_path / "shop/logs").write_text("new")
    (tmp_path / "shop/.env").write_text("A=1\n")
    again = built(tmp_path, capsys)
    assert (again.err, "up to date" in again.out, "keeps data" in again.out) == (first.err, True, True)
    (tmp_path / "shop/.env").write_text("COMPOSE_PROJECT_NAME=old\n")
    assert last.outdated(work) == ""
    assert "warning: shop/.env:1: " in built(tmp_path, capsys).err
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", "other")
    assert "warning: the build's environment: " in built(tmp_path, capsys).err


@pytest.mark.slow
def test_a_file_counts_if_one_application_of_its_directory_ships_it(tmp_path, capsys):
    _, work = project(tmp_path, more=SHOP.replace('e = "shop"', 'e = "blog"') + 'exclude = ["page"]')
    built(tmp_path, capsys)
    (tmp_path / "shop/page").write_text("new")
    assert "a change of shop/" in last.outdated(work)
