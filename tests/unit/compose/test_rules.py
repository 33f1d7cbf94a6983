"""Compose files as teams write them. Real Compose accepts each valid one, and refuses each invalid one."""

import pytest

from consul_docker_host.compose.ports import check_bindings, read_bindings
from consul_docker_host.compose.project import Project
from consul_docker_host.compose.rules import check_project

MAIN, OVERRIDE = "compose.yaml", "compose.override.yaml"
WEB = "services:\n  web:\n    image: nginx:1.28\n"


def web(*lines, top=""):
    """Return a file with one service, whose further lines begin at line 4."""
    return WEB + "".join(f"    {line}\n" for line in lines) + top


def files_of(case):
    files = case if isinstance(case, dict) else {MAIN: case}
    return {name: text if isinstance(text, bytes) else text.encode() for name, text in files.items()}


def mistakes(case):
    project = Project(shown="shop", files=files_of(case)).load()
    check_project(project, "/etc/shop.env")
    bindings = read_bindings(project)
    return [str(error) for error in (*project.errors, *check_bindings(bindings, {(8500, "tcp"): "Consul"}))]


VALID = {
    "Windows": "\ufeff" + web('ports: ["80"]').replace("\n", "\r\n"),
    "UTF-16": WEB.encode("utf-16"),
    "JSON": '{"services": {"web": {"image": "localhost:5000/a/b:V1"}}}',
    "tab after a value": web("restart: always\t# comment"),
    "YAML 1.2": web("restart: no", "ports:", "- 2222:22", "environment: {A: yes, B: 1, C: true, D: }"),
    "anchors": "x-a: &a {image: a}\nx-b: &a {image: b, tty: true}\nservices: {web: {<<: [*a], tty: false, x-c: 1}}",
    "documents": f"---\n{WEB}---\nservices: {{web: {{tty: true}}}}\n",
    "ports": web('ports: [80, "81/udp", "8000-8009:82", "8-9:8-9", "[::1]:83:83", "::84", "0:85"]'),
    "long port": web('ports: [{target: 80, published: "8080", protocol: tcp}, "8080:80/udp", "127.0.0.2:8500:1"]'),
    "two addresses": web('ports: ["127.0.0.1:80:80", "127.0.0.2:80:81"]'),
    "variables": web('ports: ["${PORT:-80}:80"]', "command: echo $$HOME $${A} $(date) 5$", "restart: ${R:-always}"),
    "mounts": web("volumes: [./data:/a, /etc/x.conf:/b:ro, db:/c, /d, .:/e, ./conf.d:/f]", top="volumes: {db: }\n"),
    "hidden data directory": web("volumes: [./.config:/a, .config:/b, ./home/.config:/c]"),
    "optional": web("env_file: [{path: local.env, required: false}]", "networks: [default]"),
    "secret": web("secrets: [a, {source: b}]", top="secrets: {a: {environment: A}, b: {file: /etc/b}}\n"),
    "image and build": web("build: .."),
    "profile": WEB + "  debug: {build: ., profiles: [dev]}\n",
    "healthcheck": web("healthcheck: {test: [CMD, 'true'], interval: 1m30s, retries: 3}", "mem_limit: 1.5G"),
    "repeated port": {MAIN: web("ports: [80:80]"), OVERRIDE: "services: {web: {ports: [80:80]}}"},
    "reset": {MAIN: web("volumes: [../a:/a]"), OVERRIDE: "services: {web: {volumes: !reset null}}"},
    "override": {MAIN: web("ports: [80:80]"), OVERRIDE: "services: {web: {ports: !override [80:81]}}"},
    "list and mapping": {MAIN: web("environment: [A=1]"), OVERRIDE: "services: {web: {environment: {B: 2}}}"},
    "empty override": {MAIN: WEB, OVERRIDE: "# nothing\n"},
    "include": {
        MAIN: web("depends_on: [db]", top="include: [db/db.yaml]\n"),
        "db/db.yaml": "services: {db: {image: db, env_file: db.env}}",
        "db/db.env": "A=1\n",
    },
    "extends": {MAIN: "services: {a: {extends: {file: b/c.yaml, service: web}}, d: {extends: a}}", "b/c.yaml": WEB},
}
# Each with its line and a part of the message.
INVALID = {
    "tab": ("services:\n\tweb: {}\n", 2, "not tabs"),
    "quote": (web('command: "a', "tty: true"), 4, "is not YAML"),
    "indentation": (WEB + "   tty: true\n", 4, "is not YAML"),
    "Latin-1": (web("# é").encode("latin-1"), 4, "UTF-8"),
    "twice": (web("image: b"), 4, "already set in line 3"),
    "alias": (web("<<: *base"), 4, "&base"),
    "empty": ("", 1, "no service"),
    "list": ("- web\n", 1, "must be a mapping"),
    "service": ("service:\n  web: {image: a}\n", 1, "did you mean services?"),
    "port": (web("port: [80]"), 4, "did you mean ports?"),
    "environment": (web("enviroment: [A=1]"), 4, "did you mean environment?"),  # codespell:ignore
    "nested key": (web("healthcheck:", "  intervall: 5s"), 5, "did you mean interval?"),  # codespell:ignore
    "not a list": (web("ports: 80:80"), 4, "must be a list"),
    "pair in a list": (web("environment:", "- A: 1"), 5, "must be a string"),
    "number": (web("user: 1000"), 4, "in quotes"),
    "no value": (web("volumes:"), 4, "is empty"),
    "duration": (web("stop_grace_period: ten"), 4, "1m30s"),
    "no image": ("services:\n  web:\n    tty: true\n", 2, "has no image"),
    "depends_on": (web("depends_on:", "- db"), 5, "refers to db"),
    "cycle": (web("depends_on: [web]"), 4, "cycle"),
    "volume": (web("volumes: [data:/data]"), 4, "./data"),
    "network": (web("networks: [front]"), 4, "refers to front"),
    "secret": (web("secrets: [key]"), 4, "refers to key"),
    "mode": (web("network_mode: host", "networks: [default]"), 5, "both"),
    "test": (web("healthcheck: {test: [curl, localhost]}"), 4, "CMD"),
    "variable": (web("command: ${A"), 4, "$$"),
    "env_file": (web("env_file: web.env"), 4, "not among the files"),
    "include": (WEB + "include: [other.yaml]\n", 4, "not among the files"),
    "include itself": (WEB + "include: [compose.yaml]\n", 4, "includes itself"),
    "extends": (web("extends: base"), 4, "not a service"),
    "extends itself": (web("extends: web"), 4, "in turn"),
    **{
        f"port {port}": (web("ports:", f'- "{port}"'), 5, "not a valid port")
        for port in ("80:", "http", "80800:80", "80;80", "80/tpc", "localhost:80:80", "80-81:80-82", "8080: 80")
    },
}
# Compose reads these, but they fail on a host.
UNFIT = {
    "build": ("services:\n  web:\n    build: .\n", 3, "needs build:"),
    "provider": ("services:\n  web:\n    provider: {type: model}\n", 3, "hosts run only containers"),
    "always build": (web("build: .", "pull_policy: build"), 4, "needs build:"),
    "outside": (web("volumes: [../html:/html]"), 4, "is outside shop"),
    "long outside": (web("volumes:", "- type: bind", "  source: a/../../b", "  target: /b"), 6, "is outside shop"),
    "missing file": (web("volumes: [./nginx.conf:/etc/nginx/nginx.conf:ro]"), 4, "not among the files"),
    "missing config": (web("configs: [a]", top="configs: {a: {file: a}}\n"), 5, "not among the files"),
    "secret file": (web("secrets: [a]", top="secrets: {a: {file: a.txt}}\n"), 5, "/etc/shop.env"),
    "port twice": (web("ports: [80:80]", top="  b: {image: b, ports: [127.0.0.1:80:81]}\n"), 5, "shop/compose.yaml:4"),
    "Consul's port": (web("ports: [8500:80]"), 4, "Consul has"),
    "replicas": (web("ports: [80:80]", "deploy: {replicas: 2}"), 4, "cannot share"),
    "restart": (web("restart: unless_stopped"), 4, "unless-stopped"),
    "image": ("services:\n  web:\n    image: Shop:1\n", 3, "lower case"),
}


@pytest.mark.parametrize("name", VALID)
def test_a_valid_project_is_accepted(name):
    assert mistakes(VALID[name]) == []


@pytest.mark.parametrize("name", INVALID | UNFIT)
def test_a_mistake_is_reported_once_with_its_line(name):
    case, line, part = (INVALID | UNFIT)[name]
    (found,) = mistakes(case)
    assert found.startswith(f"shop/compose.yaml:{line}: ")
    assert part in found


@pytest.mark.parametrize(
    ("main", "other"),
    [
        (WEB, OVERRIDE),
        (WEB + "include: [sub/a.yaml]\n", "sub/a.yaml"),
        ("services: {b: {extends: {file: sub/a.yaml, service: job}}}", "sub/a.yaml"),
    ],
)
def test_a_build_is_found_in_every_file_of_the_project(main, other):
    (found,) = mistakes({MAIN: main, other: "services:\n  job:\n    build: .\n"})
    assert found.startswith(f"shop/{other}:3: ")
