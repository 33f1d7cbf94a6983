"""A build refuses files that are secrets by their names, variables or modes, until one line declares them harmless."""

import os
import re
import sys

import pytest

from consul_docker_host.commands.build import build_into
from consul_docker_host.core.checkout import is_ignored
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.image.provision import read_files
from consul_docker_host.package.plans import make_plan
from consul_docker_host.package.secrets import secret_pattern
from consul_docker_host.project.start import ignore_secrets
from consul_docker_host.settings.load import project_settings

SECRET_DIRECTORIES = (
    "",
    "shop/",
    "files/acme/",
    "secrets/",
    "shop/secrets/db/",
    "a/gossip-keys/",
    "a/my-secrets/",
    "a.dump/",
)
BASES = (".env", ".env.example", "a.env", "a.key", "api.token", "a.TOKEN", "token", "b.dump", "b.dump.new", "b.dumps")
BASES += ("t.tfstate", "t.tfstate.1.backup", ".token", "a b.token", "notes.md")
NAMES = [*(directory + base for directory in SECRET_DIRECTORIES for base in BASES), "files/secrets"]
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
    assert [name for name in NAMES if is_ignored(tmp_path, name)] == ignored
    assert own or [name for name in NAMES if secret_pattern(name)] == ignored


def write(project, files, *, umask=0o022):
    """Write a project as a checkout with this umask has it, and return its workspace."""
    base = {"cdh.toml": SETTINGS, "shop/compose.yaml": "services:\n  web:\n    image: nginx:1\n"}
    before = os.umask(umask)
    try:
        for name, text in (dict.fromkeys(OTHERS, "A=1\n") | base | files).items():
            (project / name).parent.mkdir(parents=True, exist_ok=True)
            (project / name).write_text(text)
    finally:
        os.umask(before)
    return Workspace(own=project)


def settings_of(work):
    return project_settings(work, work.project / "cdh.toml")


def shipped(work):
    return {each.origin: (each.mode, each.sha256) for each in make_plan(settings_of(work), work).entries if each.origin}


def refusal(work):
    with pytest.raises(BuildError) as caught:
        shipped(work)
    assert "made-up" not in str(caught.value)
    return str(caught.value)


def places(text):
    return sorted(line.partition(":")[0] for line in text.splitlines() if line[0] != " ")


def declare(work, line):
    (work.project / "cdh.toml").write_text(f"{SETTINGS}[package]\n{line}\n")


def commit(work):
    run(["git", "init", "--quiet"], cwd=work.project)
    run(["git", "add", "."], cwd=work.project)


def test_one_refusal_has_all_secrets_and_the_one_line_that_declares_them(tmp_path):
    files = dict.fromkeys((*SECRETS, "shop/credentials.json"), "made-up\n")
    files["shop/compose.yaml"] = "services:\n  web:\n    image: nginx:1\n    environment: {DB_PASSWORD: made-up}\n"
    files |= {"shop/dev.db": "SQLite format 3\0", "files/etc/default/acme": "A=1\nAPI_TOKEN=made-up\n"}
    files |= {"shop/demo.key": f"-----BEGIN EC PRIVATE KEY-----\n{'A' * 64}", "shop/db.env": "DB_PASS=made-up\n"}
    work = write(tmp_path, files | {"shop/seed.dump": "", ".gitignore": "credentials.json\n!/shop/orders.dump\n"})
    (tmp_path / "shop/credentials.json").chmod(0o600)
    declare(work, 'harmless = ["./shop/seed.dump"]')
    text = refusal(work)
    assert places(text) == sorted(files)
    assert text.count("harmless = ") == 1
    line = text.splitlines()[-1]
    assert line.startswith('  harmless = ["./shop/seed.dump", ')
    assert all(f'"{name}"' in line for name in ("DB_PASSWORD", "API_TOKEN", "DB_PASS"))
    declare(work, line)
    assert set(shipped(work)) == {*files, *OTHERS, "shop/seed.dump"}


def test_a_declaration_does_not_cover_the_next_secret(tmp_path):
    work = write(tmp_path, {"shop/db.env": "DEMO_PASSWORD=demo\nDB_PASSWORD=made-up\n", "shop/a.dump/b": ""})
    declare(work, 'harmless = ["DEMO_PASSWORD", "shop/a"]')
    text = refusal(work)
    assert "shop/db.env:2: " in text
    assert text.endswith('harmless = ["DEMO_PASSWORD", "shop/a", "DB_PASSWORD", "shop/a.dump/b"]')


@pytest.mark.parametrize(
    ("name", "text"), [("shop/.env", "A=1\n"), ("files/etc/a.token", f"CDH1-client-{'a' * 40}")], ids=["env", "token"]
)
def test_what_is_never_harmless_gets_no_such_advice(tmp_path, name, text):
    work = write(tmp_path, {name: text})
    assert "harmless = " not in refusal(work)
    declare(work, f'harmless = ["{name}"]')
    assert places(refusal(work)) == [name]


def test_the_advised_exclude_leaves_the_file_out(tmp_path):
    work = write(tmp_path, dict.fromkeys((*SECRETS[2:], "shop/api [1].token"), ""))
    paths = re.findall(r'add (".+?") to exclude', refusal(work))
    (tmp_path / "cdh.toml").write_text(f"{SETTINGS}exclude = [{', '.join(paths)}]\n")
    assert set(shipped(work)) == {*OTHERS, "shop/compose.yaml"}


@pytest.mark.needs("git")
@pytest.mark.parametrize("has_git", [True, False])
@pytest.mark.parametrize("umask", [0o022, 0o077])
def test_a_private_file_that_git_ignores_is_refused(tmp_path, has_git, umask):
    private = ["files/etc/acme/credentials.json", "shop/conf/login", "shop/credentials.json"]
    rules = {".gitignore": "credentials.json\n", "shop/conf/.gitignore": "/login\n"}
    work = write(tmp_path, dict.fromkeys(private, "made-up") | rules, umask=umask)
    for name in private:
        (tmp_path / name).chmod(0o600)
    if has_git:
        commit(work)
    assert places(refusal(work)) == private


@pytest.mark.needs("git")
def test_gits_other_lists_of_ignored_files_count(tmp_path):
    work = write(tmp_path, {}, umask=0o077)
    commit(work)
    write(tmp_path, {"shop/login": "", "shop/new": "", ".git/info/exclude": "login\n"}, umask=0o077)
    assert places(refusal(work)) == ["shop/login"]


def test_a_private_file_among_readable_ones_is_refused_until_its_mode_changes(tmp_path):
    work = write(tmp_path, {"shop/login": "made-up"})
    (tmp_path / "shop/login").chmod(0o400)
    text = refusal(work)
    assert text.startswith("shop/login: is private (mode 0400)")
    run(re.search("chmod .*", text)[0].split(), cwd=tmp_path)
    assert shipped(work)["shop/login"][0] == 0o644


@pytest.mark.needs("git")
@pytest.mark.parametrize("git", ["none", "own", "ignoring"])
def test_a_checkout_with_umask_077_has_the_same_files(tmp_path, git):
    usual, private = write(tmp_path / "usual", {}), write(tmp_path / "private", {}, umask=0o077)
    if git == "own":
        commit(private)
    if git == "ignoring":
        (tmp_path / ".gitignore").write_text("/private/\n")
        run(["git", "init", "--quiet"], cwd=tmp_path)
    assert shipped(private) == shipped(usual)


def test_a_project_that_was_started_with_umask_077_builds(tmp_path):
    cdh = f"umask 077; {sys.executable} -c 'from consul_docker_host.commands.cdh import main; main()' init"
    script = f"{cdh} && mkdir files/opt && echo 1 >files/opt/a"
    run(["sh", "-c", script], cwd=tmp_path, env={"PYTHONPATH": f"{ROOT}/packaging:{ROOT}"})
    assert shipped(Workspace(own=tmp_path))["files/opt/a"][0] == 0o644


def test_a_build_that_was_up_to_date_refuses_a_file_that_has_become_private(tmp_path):
    work = write(tmp_path, {})
    build_into(work, "deb", backend="nfpm", chosen=settings_of(work))
    (tmp_path / "files/opt/generated").chmod(0o600)
    with pytest.raises(BuildError, match="files/opt/generated: is private"):
        build_into(work, "deb", backend="nfpm", chosen=settings_of(work))


def test_the_files_of_an_image_are_refused_too(tmp_path):
    work = write(tmp_path, {"more/etc/.env": "", "more/etc/login": "made-up"})
    (tmp_path / "more/etc/login").chmod(0o600)
    with pytest.raises(BuildError) as caught:
        read_files(work, settings_of(work), [tmp_path / "more"])
    declare(work, str(caught.value).splitlines()[-1])
    assert [each.path for each in read_files(work, settings_of(work), [tmp_path / "more"])] == ["etc/.env", "etc/login"]
