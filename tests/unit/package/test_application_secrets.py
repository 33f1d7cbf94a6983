"""Secrets are found by their use, and a refusal has every edit but no secret."""

import json
import tomllib

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.package.applications import render_applications
from tests.unit.package.test_application_data import WEB, project, warnings

HOSTS = "/etc/consul-docker-host/applications/shop.env"
SECRET_FILE = WEB + "    secrets: [db]\nsecrets:\n  db:\n    file: {}/db\n"


def refusal(folder, compose, files, more=""):
    settings, work = project(folder, compose, dict.fromkeys(files, ""), more)
    for name, content in files.items():
        (folder / "shop" / name).write_bytes(content if isinstance(content, bytes) else content.encode())
    with pytest.raises(BuildError) as caught:
        render_applications(settings, work)
    text = str(caught.value).replace(f"{folder}/", "")
    assert "made-up" not in text
    return text


def advised(text):
    return tomllib.loads(text[text.index("variables = {") :].partition("\n")[0])["variables"]


def test_the_refusal_of_an_env_file_has_all_edits_and_they_are_enough(tmp_path):
    env = "TAG=1.10\nDB_PASSWORD=made-up\nURL=pg://a:made-up@db\nSALT=made-up\nX=Zq8madeupmadeup12\nAT=${TAG}\n"
    text = refusal(tmp_path, WEB + "    env_file: db.env\n", {"db.env": env})
    assert text.startswith("shop/db.env:2: contains a password")
    assert advised(text) == {"TAG": "1.10"}
    assert "Zq8" not in text
    for part in ("DB_PASSWORD, URL into", HOSTS, "cdh_application_secrets", "SALT, X, AT", 'add "db.env" to exclude'):
        assert part in text
    assert "shop/compose.yaml:4: change this entry of env_file to .env" in text
    more = 'variables = { TAG = "1.10" }\nexclude = ["db.env"]\n'
    assert render_applications(*project(tmp_path, WEB + "    env_file: .env\n", more=more))


def test_a_harmless_dot_env_only_has_to_become_variables(tmp_path):
    text = refusal(tmp_path, WEB + "    env_file: .env\n", {".env": "WEB_VERSION=1.28\nCOMPOSE_PROJECT_NAME=shop\n"})
    assert advised(text) == {"WEB_VERSION": "1.28"}
    assert "secret" not in text
    assert "env_file" not in text


@pytest.mark.parametrize(
    "content",
    [
        "A=1\nDB_PASSWORD=made-up\n",
        "A=1\rDB_PASSWORD=made-up\r",
        "A=1\nDB_PASSWORD\t=made-up\n",
        "A=1\nDB_PASSWORD='$made-up'\n",
        *("A=1\r\nDB_PASSWORD=made-up\r\n".encode(each) for each in ("utf-16", "utf-16-be")),
    ],
)
def test_a_password_is_found_in_any_encoding(tmp_path, content):
    text = refusal(tmp_path, WEB + "    env_file: .env_db\n", {".env_db": content})
    assert text.startswith("shop/.env_db:2: contains a password")


@pytest.mark.parametrize(
    "use",
    [
        "    env_file: [{path: ./conf/db, required: false}]\n",
        "    env_file: ${DIR:-conf}/db\n",
        "    env_file: $OWN/db\n",
        "  debug: {image: a, profiles: [debug], env_file: conf/db}\n",
        "include: [{path: other.yaml, env_file: conf/db}]\n",
    ],
)
def test_any_file_that_env_file_names_is_searched(tmp_path, use):
    files = {"conf/db": "DB_PASSWORD=made-up\n", "other.yaml": "services: {db: {image: db}}\n"}
    assert refusal(tmp_path, WEB + use, files, 'variables = { OWN = "conf" }').startswith("shop/conf/db:1: contains")


@pytest.mark.parametrize("directory", ["${DIR:-./private}", "${OWN}", "${PWD}/private", "./private"])
def test_the_file_of_a_secret_is_refused_once(tmp_path, directory):
    text = refusal(tmp_path, SECRET_FILE.format(directory), {"private/db": "made-up"}, 'variables = {OWN = "private"}')
    assert text.startswith("shop/compose.yaml:7: the secret ")
    assert text.count(HOSTS) == 1


def test_what_ships_no_secret_still_builds(tmp_path):
    compose = SECRET_FILE.format("${DIR:-./private}").replace("    secrets", "    env_file: plain\n    secrets")
    files = {"plain": "A=1\nPASSWORD=${PASSWORD}\nTOKEN= # on hosts\n", "notes": "PASSWORD=example\n"}
    assert render_applications(*project(tmp_path, compose, files))


@pytest.mark.parametrize(
    ("environment", "more", "place"),
    [
        ("{DB_PASSWORD: made-up, A: b, TOKEN: $TOKEN}", "", "shop/compose.yaml:4"),
        ("[A, DB_PASSWORD=made-up, 'URL=pg://a:${B}@db']", "", "shop/compose.yaml:4"),
        ("{DB_PASSWORD: '${P:-made-up}'}", "", "shop/compose.yaml:4"),
        ("{DB_PASSWORD: '$$made-up'}", "", "shop/compose.yaml:4"),
        ("{DB_PASSWORD: no-made-up}", "", "shop/compose.yaml:4"),
        ("{DB_PASSWORD: '${WORD}'}", 'variables = { WORD = "made-up" }', "shop/compose.yaml:4"),
        ("{DB_PASSWORD: $DB_PASSWORD}", 'variables = { A = 1, DB_PASSWORD = "made-up" }', "cdh.toml:4"),
    ],
)
def test_a_password_in_environment_or_variables_is_refused_until_it_is_declared(tmp_path, environment, more, place):
    compose = f"{WEB}    environment: {environment}\n"
    text = refusal(tmp_path, compose, {}, more)
    assert text.startswith(f"{place}: DB_PASSWORD ")
    assert text.count(HOSTS) == 1
    assert text.endswith('\n  harmless = ["DB_PASSWORD"]')
    assert render_applications(*project(tmp_path, compose, more=f"{more}\n[package]\n{text.splitlines()[-1]}"))


LOOK_ALIKES = {
    "PASSWORD_MIN_LENGTH": "12",
    "DB_PASSWORD_FILE": "/run/secrets/db",
    "DB_PASSWORD": "${DB_PASSWORD}",
    "ROOT_PASSWORD": "${ROOT_PASSWORD:?set it}",
    "API_TOKEN": "Bearer ${TOKEN}",
    "AUTH_TOKEN": "Bearer $TOKEN",
    "TLS_PRIVATE_KEY": "/etc/shop/tls.key",
    "MYSQL_RANDOM_ROOT_PASSWORD": "yes",
    "USE_TOKEN": "off",
    "SMTP_PASSWORD": "",
    "PROXY_PASS": "http://web:80",
    "URL": "pg://shop:${DB_PASSWORD}@db",
}


def test_look_alikes_are_not_refused(tmp_path):
    lines = [f'{name}="{value}"\n' for name, value in LOOK_ALIKES.items()]
    compose = f"{WEB}    env_file: web.env\n    environment: {json.dumps(LOOK_ALIKES)}\n"
    assert render_applications(*project(tmp_path, compose, {"web.env": "".join(lines)}))


def test_another_project_name_in_variables_gets_a_warning(tmp_path):
    (found,) = warnings(tmp_path, more='variables = { COMPOSE_PROJECT_NAME = "old" }')
    assert "cdh.toml:4: variables.COMPOSE_PROJECT_NAME is 'old'" in found
