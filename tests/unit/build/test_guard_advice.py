"""The build of user data names what the guard of its hosts closes, and only that."""

import sys

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from tests.install.compose_kit import write_files

pytestmark = pytest.mark.slow
ENV = {"PYTHONPATH": f"{ROOT}/packaging:{ROOT}"}
FILES = {
    "db/compose.yaml": 'services: {db: {image: "db:1", ports: ["5432:5432"]}}',
    "proxy/compose.yaml": 'services: {proxy: {image: "proxy:1", ports: ["80:80", "0.0.0.0:2222:22"]}}',
    "own.yaml": "#cloud-config\nwrite_files: [{path: /etc/default/consul-docker-host, content: JOIN_TOKEN_COMMAND=a}]",
}
APPLICATIONS = "".join(f'[[applications]]\nname = "{name}"\ndirectory = "{name}"\n' for name in ("db", "proxy"))
PORTS, METADATA = "private ports of db admit", 'guard.cloud_metadata = "open"'
COMMAND = '[consul]\njoin_token_command = "get"\n'


@pytest.mark.parametrize(
    ("settings", "options", "named"),
    [
        ("", [], []),
        (COMMAND + APPLICATIONS, [], [PORTS, METADATA]),
        (f"{COMMAND}[guard]\nenabled = false\n{APPLICATIONS}", [], []),
        (APPLICATIONS, ["--host=JOIN_TOKEN_COMMAND=get"], [PORTS, METADATA]),
        (COMMAND + APPLICATIONS, ["--host=APPLICATIONS=proxy", "--host=CLOUD_METADATA=open"], []),
        ("", ["--user-data=own.yaml"], [METADATA]),
    ],
    ids=["nothing", "settings", "no guard", "keys", "keys that open", "own cloud-config"],
)
def test_a_line_is_printed_where_it_applies(tmp_path, settings, options, named):
    write_files(tmp_path, {**FILES, "cdh.toml": f'[package]\nversion = "1.0.0"\n{settings}'})
    cdh = [sys.executable, "-c", "from consul_docker_host.commands.cdh import main; main()"]
    done = run([*cdh, "build.cloud-init", *options, *(["--from=inline"] if options else [])], cwd=tmp_path, env=ENV)
    output = " ".join(done.stdout.split())
    assert [each for each in (PORTS, METADATA) for _ in range(output.count(each))] == named
