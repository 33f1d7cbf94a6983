"""The variables that a package gives its applications, and the index of what hosts must add."""

import hashlib
import json

import pytest

from consul_docker_host.core.content import read_content
from consul_docker_host.core.errors import BuildError
from consul_docker_host.package.applications import needs_of, render_applications
from consul_docker_host.package.plan import APPLICATIONS
from consul_docker_host.settings.load import project_settings
from consul_docker_host.settings.sources import Given
from tests.unit.package.test_applications import SHOP, project, refusal

BLOG = '[[applications]]\nname = "blog"\ndirectory = "shop"\n'
COMPOSE = """
services:
  web:
    image: shop:${TAG}
    ports: ["${PORT}:80"]
    command: $NEEDED ${OPTIONAL:-1} ${EITHER:-$OR} $PWD
    secrets: [key]
    labels: ["SERVICE_NAME=${COMPOSE_PROJECT_NAME}"]
    volumes: ["${DATA:-./data}:/data"]
  worker: {image: "worker:$TAG", profiles: [jobs], command: $QUEUE}
  debug: {image: debug, profiles: [debug], command: $UNUSED}
secrets: {key: {environment: KEY}, other: {environment: OTHER}}
"""
VARIABLES = 'variables = { TAG = "1.2", PORT = 81, COMPOSE_PROFILES = "jobs", DATA = "/srv" }\n'


def shipped(settings, work):
    return {
        each.path.removeprefix(APPLICATIONS): read_content(each.content) for each in render_applications(settings, work)
    }


def with_pairs(folder, *pairs):
    _, work = project(folder, text=SHOP + 'variables = { TAG = "1", KEPT = "a" }\n' + BLOG)
    return project_settings(work, *Given(found=str(folder / "cdh.toml"), pairs=pairs).sources)


def test_the_package_has_the_variables_as_compose_reads_them(tmp_path):
    files = shipped(*project(tmp_path, text=SHOP + 'variables = { A = "5$", B = 2, C = true }\n'))
    assert files["shop.variables"] == b'A="5$$"\nB="2"\nC="true"\n'
    assert "shop.variables" not in shipped(*project(tmp_path))
    assert shipped(*project(tmp_path, text="")) == {}


def test_the_package_lists_the_env_files_of_hosts_and_its_version_for_a_moved_tag(tmp_path):
    settings, work = project(tmp_path)
    assert not {"shop.env-files", "shop.release"} & set(shipped(settings, work))
    web = 'image: a:1, pull_policy: always, env_file: [/etc/a.env, {path: "${DIR}/b.env"}, .env]'
    (tmp_path / "shop/compose.yaml").write_text(f"services:\n  web: {{{web}}}\n")
    files = shipped(settings, work)
    assert files["shop.env-files"] == b"${DIR}/b.env\n/etc/a.env\n"
    assert files["shop.release"].decode() == f"{settings.package.version}\n"


def test_a_float_must_be_quoted(tmp_path):
    text = refusal(tmp_path, text=SHOP + "variables = { TAG = 1.10 }\n")
    assert "cdh.toml:5: applications.1.variables.TAG: " in text
    assert '"1.10"' in text


def test_the_command_line_sets_a_variable_by_the_name_of_its_application(tmp_path):
    shop, blog = with_pairs(
        tmp_path, "applications.shop.variables.TAG=1.10", "applications.blog.variables.A=1e3"
    ).applications
    assert (shop.variables, blog.variables) == ({"TAG": "1.10", "KEPT": "a"}, {"A": "1e3"})


@pytest.mark.parametrize(
    ("pair", "message"),
    [
        ("applications.shp.variables.TAG=1", "--set: applications.shp: .* shop, blog"),
        ("applications.shop.variables.A-B=1", "--set: applications.1.variables.A-B: "),
        ("applications.shop.variable.A=1", "--set: applications.1.variable: unknown key"),
    ],
)
def test_a_wrong_key_on_the_command_line_is_refused(tmp_path, pair, message):
    with pytest.raises(BuildError, match=message):
        with_pairs(tmp_path, pair)


def test_the_index_has_what_hosts_must_set_in_the_order_of_the_settings(tmp_path):
    text = SHOP + VARIABLES + BLOG + '[test]\nvariables = { NEEDED = "a" }\n'
    files = shipped(*project(tmp_path, {"compose.yaml": COMPOSE}, text))
    digests = {name: hashlib.sha256(content).hexdigest() for name, content in files.items()}
    assert json.loads(files["index.json"]) == [
        {
            "name": "shop",
            "variables": ["KEY", "NEEDED", "QUEUE"],
            "defaults": ["TAG", "PORT", "COMPOSE_PROFILES", "DATA"],
            "data": ["/srv"],
            "images": {"web": "shop:1.2"},
            "digests": {"files": digests["shop.files"], "variables": digests["shop.variables"]},
        },
        {
            "name": "blog",
            "variables": ["KEY", "NEEDED", "PORT", "TAG"],
            "defaults": [],
            "data": ["./data"],
            "images": {"web": "shop:${TAG}"},
            "digests": {"files": digests["blog.files"]},
        },
    ]


@pytest.mark.parametrize(("test", "tag"), [("", "1.2"), ('[test]\nvariables = { TAG = "2" }\n', "2")])
def test_the_needs_follow_the_variables(tmp_path, test, tag):
    settings, work = project(tmp_path, {"compose.yaml": COMPOSE}, SHOP + VARIABLES + test)
    needs = needs_of(settings.applications[0], settings, work)
    assert needs.images == (f"shop:{tag}", f"worker:{tag}")
    assert [each.ports[0] for each in needs.bindings] == [81]
    assert {"TAG", "PORT", "NEEDED"} & set(needs.variables) == {"NEEDED"}
