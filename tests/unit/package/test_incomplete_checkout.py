"""A build refuses what an incomplete checkout has in place of content, and the command in its error fetches it."""

import hashlib
import os
import shutil
from pathlib import Path

import pytest

from consul_docker_host.build.user_data import read_order
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.image import containers, provision, request
from consul_docker_host.package.applications import render_applications
from consul_docker_host.package.overlay import render_overlay
from consul_docker_host.package.overlay_files import list_overlay, overlay_key
from consul_docker_host.settings.load import project_settings
from consul_docker_host.settings.sources import read_toml

pytestmark = pytest.mark.needs("git")

# These have the form that git-lfs 3.3, git-annex 10 and git-crypt 0.7 write.
DIGEST = hashlib.sha256(b"content").hexdigest()
POINTER = f"version https://git-lfs.github.com/spec/v1\noid sha256:{DIGEST}\nsize 7\n".encode()
ANNEX_KEY = f"SHA256E-s7--{DIGEST}.bin"
ENCRYPTED = b"\0GITCRYPT\0" + bytes(5000)
LFS = "is a Git LFS pointer, not the content; run: git lfs install --local && git lfs pull"
ANNEX = "is a git-annex pointer, not the content; run: git annex get {0} && git annex unlock {0}"
FILES = {
    "cdh.toml": 'overlay.directory = "files"\n[[applications]]\nname = "shop"\ndirectory = "shop"\nexclude=["data"]',
    "files/README.md": "not shipped",
    "files/etc/acme/a.conf": "a",
    "files/opt/acme/one": "1",
    "files/opt/acme/two": "2",
    "files/srv/empty/.gitkeep": "",
    "shop/compose.yaml": "services:\n  web:\n    image: nginx:1\n",
    "shop/data/rows": "not shipped",
    "shop/html/index.html": "hello",
    # Version 4 of the index needs two bytes to say how much of this name the next one drops.
    f"docs/{'long' * 50}": "",
}
COMPLETE = {
    *("files/etc/acme/a.conf", "files/etc/acme/b.conf", "files/opt/acme/one", "files/opt/acme/two"),
    *("shop/compose.yaml", "shop/html/index.html"),
}
ENVIRONMENT = {"GIT_CONFIG_NOSYSTEM": "1", "GIT_CONFIG_GLOBAL": os.devnull, "GIT_ALLOW_PROTOCOL": "file"}


def git(directory, *words):
    run(["git", "-c", "user.name=test", "-c", "user.email=test@example.com", *words], cwd=directory, env=ENVIRONMENT)


def write(directory, files):
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)


def commit(directory, *options):
    git(directory, "init", *options)
    git(directory, "add", "--all")
    git(directory, "commit", "--message=all")
    return directory


@pytest.fixture
def origin(tmp_path):
    """Give a repository's files, with the project in a subdirectory."""
    write(tmp_path / "origin/hosts", FILES)
    (tmp_path / "origin/hosts/files/etc/acme/b.conf").symlink_to("a.conf")
    return tmp_path / "origin"


@pytest.fixture
def clone(origin, tmp_path, monkeypatch):
    """Give a function that commits the files, clones them, and enters the project."""

    def enter(*options, init=()):
        git(tmp_path, "clone", *options, str(commit(origin, *init)), "clone")
        monkeypatch.chdir(tmp_path / "clone/hosts")
        return Path.cwd()

    return enter


def settings_of(project):
    return project_settings(Workspace(own=project), project / "cdh.toml")


def packaged(project):
    work, settings = Workspace(own=project), settings_of(project)
    files = [*render_overlay(settings, work, ours=(), day=""), *render_applications(settings, work)]
    return {file.origin for file in files if file.origin}


def refusal(project):
    with pytest.raises(BuildError) as raised:
        packaged(project)
    return str(raised.value).replace(f"{project}/", "")


def follow(message):
    run(["sh", "-ec", message.partition("; run: ")[2].partition("\n")[0]], env=ENVIRONMENT)


def add_submodule(parent, path, source, files):
    write(source, files)
    git(parent, "init")
    git(parent, "submodule", "add", str(commit(source)), path)


@pytest.mark.parametrize("name", ["files/opt/acme/one", "files/etc/_part.j2", "shop/html/index.html"])
@pytest.mark.parametrize(
    ("content", "fault"),
    [
        (POINTER, LFS),
        (POINTER.replace(b"\n", b"\r\n"), LFS),
        (POINTER.replace(b"oid", f"ext-0-zip sha256:{DIGEST}\noid".encode()), LFS),
        (f"/annex/objects/{ANNEX_KEY}\n".encode(), ANNEX),
        (ENCRYPTED, "is still encrypted by git-crypt; run: git crypt unlock"),
    ],
    ids=["lfs", "crlf", "extension", "annex", "git-crypt"],
)
def test_a_placeholder_is_refused_with_its_command(clone, name, content, fault):
    project = clone()
    (project / name).write_bytes(content)
    assert refusal(project).splitlines()[0] == f"{name}: {fault.format(name)}"


def test_a_dangling_symlink_of_git_annex_is_refused_with_its_command(clone):
    project = clone()
    (project / "files/big").symlink_to(f"../../.git/annex/objects/Xx/Yy/{ANNEX_KEY}/{ANNEX_KEY}")
    assert refusal(project) == f"files/big: {ANNEX.format('files/big')}"


def test_text_about_pointers_empty_directories_and_the_users_own_changes_are_accepted(clone):
    project = clone("--config=core.symlinks=false")
    (project / "files/etc/acme/a.conf").write_bytes(b"A pointer looks like this:\n" + POINTER)
    (project / "files/etc/acme/b.conf").write_bytes(POINTER + b"is what a pointer looks like.\n")
    (project / "shop/data/rows").write_bytes(POINTER)
    (project / "files/var/empty").mkdir(parents=True)
    git(project, "update-index", "--skip-worktree", "files/opt/acme/two")
    shutil.rmtree(project / "files/opt")
    assert packaged(project) == COMPLETE - {"files/opt/acme/one", "files/opt/acme/two"}


@pytest.mark.parametrize("path", ["files/opt/my vendor", "shop/theme"])
def test_a_submodule_and_its_own_submodule_must_be_checked_out(origin, clone, tmp_path, path):
    write(tmp_path / "outer", {"tool": "x"})
    add_submodule(tmp_path / "outer", "inner", tmp_path / "inner", {"library": "y"})
    add_submodule(origin, f"hosts/{path}", tmp_path / "outer", {})
    add_submodule(origin, "hosts/docs/theme", tmp_path / "unused", {"style": "z"})
    project = clone()
    assert refusal(project).startswith(f"{path}: needs a submodule that is not checked out; run: git submodule")
    git(project, "submodule", "update", "--init", path)
    assert refusal(project).startswith(f"{path}/inner: needs a submodule")
    follow(refusal(project))
    assert packaged(project) == {*COMPLETE, f"{path}/tool", f"{path}/.gitmodules", f"{path}/inner/library"}
    shutil.rmtree(project / path)
    assert packaged(project) == COMPLETE


@pytest.mark.parametrize("directory", ["vendor", "vendor/files"])
def test_an_overlay_in_a_submodule_needs_it(origin, clone, tmp_path, directory):
    write(origin, {"hosts/cdh.toml": f'overlay.directory = "{directory}"'})
    add_submodule(origin, "hosts/vendor", tmp_path / "vendor", {"files/tool": "x"})
    project = clone()
    assert "needs a submodule that is not checked out" in refusal(project)
    follow(refusal(project))
    assert packaged(project) == {"vendor/files/tool"}


def test_an_archive_of_the_sources_lacks_its_submodules(origin, tmp_path):
    add_submodule(origin, "hosts/files/vendor", tmp_path / "vendor", {"tool": "x"})
    git(commit(origin), "archive", "--prefix=copy/", "--output=../copy.tar", "HEAD")
    run(["tar", "-xf", "copy.tar"], cwd=tmp_path)
    assert refusal(tmp_path / "copy/hosts").startswith(
        "files/vendor: needs a submodule that is not checked out; build in a clone"
    )


@pytest.mark.parametrize("index", ["--sparse-index", "--no-sparse-index"])
@pytest.mark.parametrize(
    ("kept", "named"),
    [
        (["shop", "files/etc", "files/srv"], "files/opt: "),
        (["files", "shop/data"], "shop/html: "),
        (["shop"], "overlay.directory: files "),
        (["files"], "directory: shop "),
    ],
)
def test_what_a_sparse_checkout_leaves_out_is_named(clone, index, kept, named):
    project = clone()
    git(project, "sparse-checkout", "set", "--cone", index, *kept)
    message = refusal(project)
    assert f"{named}is left out by a sparse checkout; run: git sparse-checkout disable" in message
    assert message.count("; run: ") == 1
    follow(message)
    assert packaged(project) == COMPLETE


def test_a_generated_file_does_not_hide_what_a_sparse_index_leaves_out(clone):
    project = clone()
    git(project, "sparse-checkout", "set", "--cone", "--sparse-index", "shop")
    write(project, {"files/opt/generated": ""})
    assert refusal(project).startswith("files/etc: is left out by a sparse checkout")


def test_a_sparse_checkout_may_leave_out_what_is_not_packaged(clone):
    project = clone()
    git(project.parent, "sparse-checkout", "set", "--no-cone", "/*", "!README.md", "!docs/", "!data/", "!srv/")
    assert not (project / "files/srv").exists()
    assert packaged(project) == COMPLETE


@pytest.mark.parametrize("hashes", ["sha1", "sha256"])
@pytest.mark.parametrize("version", [2, 4])
def test_a_symlink_that_is_checked_out_as_text_is_refused(clone, version, hashes):
    project = clone(
        "--config=core.symlinks=false", f"--config=index.version={version}", init=[f"--object-format={hashes}"]
    )
    assert refusal(project).startswith("files/etc/acme/b.conf: is a symlink that git has checked out as a text file")
    follow(refusal(project))
    assert (project / "files/etc/acme/b.conf").read_text() == "a"
    assert packaged(project) == COMPLETE


def test_a_linked_worktree_has_its_own_index(clone, tmp_path):
    project = clone()
    git(project, "-c", "core.symlinks=false", "worktree", "add", str(tmp_path / "other"))
    assert packaged(project) == COMPLETE
    follow(refusal(tmp_path / "other/hosts"))
    assert packaged(tmp_path / "other/hosts") == COMPLETE


@pytest.mark.needs("root")
def test_a_checkout_of_another_user_is_checked_although_git_refuses_it(clone):
    project = clone("--config=core.symlinks=false")
    run(["chown", "--recursive", "12345", str(project.parent)])
    assert "dubious ownership" in run(["git", "status"], env=ENVIRONMENT, check=False).stderr
    assert refusal(project).startswith("files/etc/acme/b.conf: is a symlink")


def test_a_damaged_index_does_not_stop_a_build(clone):
    project = clone()
    os.truncate(project.parent / ".git/index", 100)
    assert packaged(project) == COMPLETE


def test_a_new_submodule_makes_the_last_build_outdated(clone):
    project = clone()
    before = overlay_key(project / "files")
    (project / "files/vendor").mkdir()
    assert overlay_key(project / "files") == before
    git(project, "update-index", "--add", "--cacheinfo", f"160000,{DIGEST[:40]},hosts/files/vendor")
    assert overlay_key(project / "files") != before


def test_an_archive_of_images_is_not_needed_for_the_package(clone):
    project = clone()
    (project / "shop/shop.tar").write_bytes(POINTER)
    assert not any(file.fault for file in list_overlay(project / "shop", [project / "shop/shop.tar"]))


READERS = {
    "--script big:": lambda _: provision.find_scripts(["big"]),
    "--preload big:": lambda _: request.read_preload(["big"]),
    "--base big:": lambda _: request.find_file("big", "--base"),
    "--with big:": lambda _: request.find_deb("consul=big"),
    "images: big:": lambda _: containers.names_in(Path("big"), "images:"),
    "--user-data big:": lambda project: read_order(settings_of(project), snippet="inline", pairs=(), file="big"),
    "big:": lambda _: read_toml(Path("big")),
}


@pytest.mark.parametrize("shown", READERS)
def test_a_pointer_in_place_of_a_file_for_an_image_or_user_data_is_refused(clone, shown):
    project = clone()
    (project / "big").write_bytes(POINTER)
    with pytest.raises(BuildError) as raised:
        READERS[shown](project)
    assert str(raised.value) == f"{shown} {LFS}"
