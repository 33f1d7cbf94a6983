"""Steps in an image's root: isolated by default, on this machine's network alone where they ask for it."""

import contextlib
import dataclasses
import os
import re
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path

import pytest

from consul_docker_host.core.run import run as run_program
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.image import open_place
from consul_docker_host.image.bake import BAKE, fill_root
from consul_docker_host.image.disk import prepare_upgrades
from consul_docker_host.image.root import ISOLATED, Root, clamp_times
from host_program.state import STATE
from tests.unit.image.test_disk import REQUEST

EPOCH = 1_700_000_000


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Step:
    """One program that a bake starts: its argv and environment."""

    argv: tuple[str, ...]
    env: Mapping[str, str]

    @property
    def script(self) -> str:
        """The script of ours that runs in the root."""
        return next(word for word in reversed(self.argv) if word.endswith(".sh"))


@pytest.fixture
def steps(monkeypatch: pytest.MonkeyPatch) -> list[Step]:
    """Return what a bake starts in the root; copies are made."""
    found: list[Step] = []

    def run(argv: Sequence[str], *, env: Mapping[str, str] | None = None, **options: object) -> object:
        found.append(Step(argv=tuple(argv), env=env or {}))
        return None

    monkeypatch.setattr("consul_docker_host.image.root.run", run)
    return found


def given(folder: Path, name: str) -> Path:
    path = folder / name
    path.write_bytes(name.encode())
    return path


def test_a_system_of_packages_is_prepared_filled_and_sealed_offline(tmp_path: Path, steps: list[Step]) -> None:
    tree = tmp_path / "root"
    tree.mkdir()
    debs = (given(tmp_path, "a.deb"), given(tmp_path, "b.deb"))
    request = dataclasses.replace(REQUEST, debs=debs, preload=(given(tmp_path, "app.tar"),))
    fill_root(Workspace(), request, Root(tree=tree, inside=tree), epoch=EPOCH)
    names = [os.path.basename(step.script) for step in steps]  # noqa: PTH119
    assert names == ["base.sh", "consul.sh", "bake.sh", "docker-logs.sh", "seal.sh"]
    assert all(step.argv[: len(ISOLATED)] == ISOLATED for step in steps)
    assert all(step.env["SOURCE_DATE_EPOCH"] == str(EPOCH) for step in steps)
    assert not [step for step in steps if "online" in step.argv]
    place = tree / BAKE
    files = sorted(str(path.relative_to(place)) for path in place.rglob("*") if path.is_file())
    assert files == ["a.deb", "b.deb", "docker-logs.sh", "pin-deb.sh", "preload/app.tar"]
    for path in (ROOT / "packaging/images/tree").rglob("*"):
        assert (tree / path.relative_to(ROOT / "packaging/images/tree")).exists()


def test_an_existing_system_is_filled_online_and_only_that_step_is(
    tmp_path: Path, steps: list[Step], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("https_proxy", "http://proxy.example:3128")
    tree = tmp_path / "root"
    tree.mkdir()
    request = dataclasses.replace(REQUEST, debs=(given(tmp_path, "a.deb"),), base=tmp_path / "base.raw")
    fill_root(Workspace(), request, Root(tree=tree, inside=tree), epoch=EPOCH)
    _, filled, _, sealed = steps
    assert ("online" in filled.argv, "--net" in filled.argv) == (True, False)
    assert filled.env["https_proxy"] == "http://proxy.example:3128"
    assert ("--net" in sealed.argv, "https_proxy" in sealed.env) == (True, False)
    assert not (tree / "etc/cloud").exists(), "a cloud's image has its own"


def test_a_checkout_with_umask_077_gives_the_root_the_usual_modes(
    work: Workspace, tmp_path: Path, steps: list[Step], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("consul_docker_host.image.check_machine", lambda *_, **__: None)
    monkeypatch.setattr("consul_docker_host.image.emulating", lambda *_: contextlib.nullcontext(()))
    run_program(["chmod", "-R", "go=", str(work.packaging / "images")])
    request = dataclasses.replace(REQUEST, debs=(), preload=(given(tmp_path, "app.tar"),))
    former = os.umask(0o077)
    try:
        with open_place(work, request, has_boot_test=False, is_emulated=True) as place:
            tree = place.scratch / "root"
            tree.mkdir()
            fill_root(work, request, Root(tree=tree, inside=tree), epoch=EPOCH)
            prepare_upgrades(work, request, tree)
            modes = {path.name: path.stat().st_mode & 0o777 for path in (tree, *tree.rglob("*"))}
    finally:
        restored = os.umask(former)
    assert restored == 0o077
    assert modes.pop("app.tar") == 0o600, "only root may read a container image, as in Docker's own directory"
    assert (modes["etc"], modes["80-image.network"], set(modes.values())) == (0o755, 0o644, {0o644, 0o755})


def test_only_what_is_younger_than_the_image_s_day_gets_that_day(tmp_path: Path) -> None:
    young, old, link = tmp_path / "young file", tmp_path / "old", tmp_path / "link"
    young.touch()
    old.touch()
    os.utime(old, (EPOCH - 5, EPOCH - 5))
    link.symlink_to("nowhere")
    clamp_times(tmp_path, EPOCH)
    stamps = [int(path.lstat().st_mtime) for path in (young, old, link, tmp_path)]
    assert stamps == [EPOCH, EPOCH - 5, EPOCH, EPOCH]


def test_a_tree_without_anything_young_is_unchanged(tmp_path: Path) -> None:
    os.utime(tmp_path, (EPOCH - 9, EPOCH - 9))
    clamp_times(tmp_path, EPOCH)
    assert int(tmp_path.stat().st_mtime) == EPOCH - 9


def test_what_was_rendered_while_an_image_was_made_is_in_none_of_it() -> None:
    """The copy that a Consul without Python starts on has the gossip key and the private keys."""
    lines = (ROOT / "packaging/images/seal.sh").read_text().splitlines()
    removed = {word for line in lines if line.startswith("rm -rf ") for word in line.split()[2:]}
    assert f"{STATE}/rendered" in removed


LEFT = (
    "root/.bash_history",
    "root/.python_history",
    "root/.docker/config.json",
    "root/.ssh/authorized_keys",
    "root/.aws/credentials",
    "home/admin/.bash_history",
    "home/admin/.docker/config.json",
    "home/admin/.ssh/authorized_keys",
    "etc/sudoers.d/admin",
    "etc/sudoers.d/90-cloud-init-users",
    "etc/ssh/sshd_config.d/50-cloud-init.conf",
    "etc/ssh/ssh_host_ed25519_key",
    "etc/consul-docker-host/cluster/gossip.key",
    "etc/consul-docker-host/cluster.new/gossip.key",
    "var/backups/consul-docker-host/a.tar.gz",
    "var/lib/docker/engine-id",
    "var/lib/consul-docker-host/rendered/base.d/encrypt.json",
    "var/lib/consul-docker-host/consul/raft/raft.db",
)
# A base image has what its owner put there.
KEPT = ("etc/sudoers.d/operators", "home/operator/.ssh/authorized_keys", "etc/ssh/sshd_config.d/10-site.conf")


@pytest.mark.parametrize("user", ["admin", "root", ""])
def test_no_key_history_or_login_of_the_build_is_in_an_image(tmp_path: Path, user: str) -> None:
    script = (ROOT / "packaging/images/seal.sh").read_text()
    (tmp_path / "var/log").mkdir(parents=True)
    script = re.sub(r"(?<=[ \">])/(?=(root|home|etc|usr|var|tmp|opt)[/ ])", f"{tmp_path}/", script)
    script = script.replace("passwd --lock", "true")
    paths = [
        word for word in re.findall(r"(?:^|[\s\">])(/[a-z][^\s\")]*)", script) if word not in {"/bin/sh", "/dev/null"}
    ]
    assert [path for path in paths if not path.startswith(f"{tmp_path}/")] == [], "nothing of this machine is removed"
    for name in (*LEFT, *KEPT):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text("x")

    subprocess.run(["sh", "-c", script], check=True, env={"PATH": os.environ["PATH"], "SUDO_USER": user})

    of_user = {name for name in LEFT if "authorized_keys" in name or name.endswith("/admin")}
    left = {name for name in LEFT if (tmp_path / name).exists()}
    assert left == (set() if user == "admin" else of_user)
    assert [name for name in KEPT if not (tmp_path / name).exists()] == []


def test_containers_do_not_reach_the_credentials_of_a_machine_in_our_examples() -> None:
    """A container is one hop further away than the host's own programs."""
    examples = [path for path in (ROOT / "packaging/images").rglob("*") if path.suffix in {".tf", ".hcl"}]
    texts = [line for path in examples for line in path.read_text().splitlines() if "hop_limit" in line]
    assert [re.sub(r" +#.*", "", line).split() for line in texts] == [["http_put_response_hop_limit", "=", "1"]] * 2
