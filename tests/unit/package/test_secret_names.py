"""A build warns of each packaged file that `cdh init` keeps out of git as a secret."""

import re

import pytest

from consul_docker_host.commands.build import build_into
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.image.provision import read_files
from consul_docker_host.package.secret_names import secret_pattern
from consul_docker_host.project.secret_files import ignore_secrets
from consul_docker_host.settings.load import project_settings

DIRECTORIES = ("", "shop/", "files/acme/", "secrets/", "shop/secrets/db/", "a/gossip-keys/", "a/my-secrets/", "a.dump/")
BASES = (".env", ".env.example", "a.env", "a.key", "api.token", "a.TOKEN", "token", "b.dump", "b.dump.new", "b.dumps")
BASES += ("t.tfstate", "t.tfstate.1.backup", ".token", "a b.token", "notes.md")
NAMES = [*(directory + base for directory in DIRECTORIES for base in BASES), "files/secrets"]
SECRETS = ["files/etc/acme/.env", "files/etc/acme/api [1].token", "shop/orders.dump", "shop/secrets/db_password"]
OTHERS = ["files/etc/apt/keyrings/vendor.key", "files/opt/generated", "shop/settings.env"]
SETTINGS = 'overlay.directory = "files"\n[[applications]]\nname = "shop"\ndirectory = "shop"\n'


@pytest.mark.needs("git")
@pytest.mark.parametrize(
    "own",
    ["", "!*.dump", "!/shop/b.dump", "!shop/secrets/", "!*.md", "!files/**", "!**/acme/*.token", "!*.token\n*.token"],
)
def test_the_build_and_git_agree_on_what_is_a_secret(tmp_path, own):
    run(["git", "init", "--quiet"], cwd=tmp_path)
    ignore_secrets(tmp_path)
    rules = [*(tmp_path / ".gitignore").read_text().splitlines(), *own.splitlines()]
    (tmp_path / ".gitignore").write_text("\n".join(rules))
    check = ["git", "-c", "core.excludesFile=", "check-ignore", "--stdin"]
    ignored = run(check, cwd=tmp_path, stdin="\n".join(NAMES)).stdout.splitlines()
    assert [name for name in NAMES if secret_pattern(name, rules)] == ignored


@pytest.fixture
def work(tmp_path):
    for name in (*SECRETS, *OTHERS):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text("A=1\n")
    (tmp_path / "shop/compose.yaml").write_text("services:\n  web:\n    image: nginx:1\n")
    (tmp_path / "cdh.toml").write_text(SETTINGS)
    (tmp_path / ".gitignore").write_text("generated\n")
    return Workspace(own=tmp_path)


def build(work, capsys):
    """Return the output of a build, and its warnings with each one in a line."""
    build_into(work, "deb", backend="nfpm", chosen=project_settings(work, work.project / "cdh.toml"))
    output, errors = capsys.readouterr()
    return output, [" ".join(each.split()) for each in errors.split("warning: ")[1:]]


def test_each_secret_is_named_also_by_a_build_that_is_up_to_date_until_it_is_marked(work, capsys):
    _, warnings = build(work, capsys)
    assert [each.partition(": ")[0] for each in warnings] == SECRETS
    output, repeated = build(work, capsys)
    assert ("up to date" in output, repeated) == (True, warnings)
    lines = [each.partition("add this line to .gitignore: ")[2] for each in warnings]
    (work.project / ".gitignore").write_text("\n".join(lines[1:]), encoding="utf-8-sig", newline="\r\n")
    assert build(work, capsys)[1] == warnings[:1]


def test_the_advised_exclude_leaves_the_file_out(work, capsys):
    paths = re.findall(r'add (".+?") to exclude in \[\[applications]] of shop', " ".join(build(work, capsys)[1]))
    (work.project / "cdh.toml").write_text(f"{SETTINGS}exclude = [{', '.join(paths)}]\n")
    (work.dist / "SHA256SUMS").unlink()
    assert [each.partition(": ")[0] for each in build(work, capsys)[1]] == SECRETS[:2]
    shipped = work.build / "consul-docker-host/tree/usr/share/consul-docker-host/applications/shop"
    assert sorted(path.name for path in shipped.iterdir()) == ["compose.yaml", "settings.env"]


def test_the_files_of_an_image_are_named_too(work, capsys):
    read_files(work, project_settings(work), [work.project / "files"])
    assert re.findall(r"warning: (.+): everybody who gets the image", capsys.readouterr().err) == SECRETS[:2]
