"""A build is all or nothing: dist/ holds the artefacts of one whole build, and is not touched by one that fails."""

import json
import os
import shutil
import signal
import sys
import time
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

import pytest

from consul_docker_host.backends import choose_backend
from consul_docker_host.build.artefacts import build
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import run, start
from consul_docker_host.core.workspace import Workspace, only_one
from consul_docker_host.settings.load import project_settings
from consul_docker_host.testbed.speed import is_within, scaled
from tests.unit.kit import ARCHIVE_KEY, copy_checkout, fake_program, inv, path_with, replace_in, snapshot

pytestmark = pytest.mark.long
# Writes half a package and ends as the test wants.
HALF = """
for word; do [ -z "$next" ] || out=$word; next=; case $word in --package | --target) next=1 ;; esac; done
head -c 5000 /dev/zero >"$out"
{end}
"""
ENDS = {"exit code": "echo 'no luck' >&2; exit 1", "killed": "kill -9 $$", "interrupted": "kill -INT $$; sleep 60"}
SLOW = HALF.replace("{end}", 'touch "$(dirname "$0")/started-$$"; sleep 60')
DEB, RPM = "consul-docker-host_0.2.0_all.deb", "consul-docker-host-0.2.0-1.noarch.rpm"
SNIPPET = "cloud-init/inline.yaml"
PACKAGE_SNIPPET = "cloud-init/package.yaml"
EVERYTHING = {DEB, RPM, SNIPPET, PACKAGE_SNIPPET, "install.sh", "SHA256SUMS"}
HELD = {DEB, RPM, "cloud-init", "install.sh", "SHA256SUMS"}


def build_with(work: Workspace, *, backend: str = "nfpm", settings: Path | None = None) -> None:
    build(
        work,
        project_settings(work, *([settings] if settings else [])),
        backend=choose_backend(backend),
        targets=("deb", "rpm", "cloud-init"),
        key="k",
    )


@pytest.fixture(scope="session")
def whole(tmp_path_factory: pytest.TempPathFactory) -> Workspace:
    """Return a workspace that its own tasks have built; not to be changed."""
    work = copy_checkout(tmp_path_factory.mktemp("whole") / "checkout")
    done = inv(work, "build", "--backend", "nfpm", env={"XDG_CACHE_HOME": str(work.root / "cache")})
    assert done.returncode == 0, done.output
    assert set(snapshot(work.dist)) == EVERYTHING
    return work


@pytest.fixture
def built(whole: Workspace, tmp_path: Path) -> Workspace:
    """Return a workspace whose dist/ holds a whole build, as its own tasks remember it."""
    shutil.copytree(whole.root, tmp_path / "checkout", symlinks=True)
    return Workspace(root=tmp_path / "checkout")


def assert_untouched(work: Workspace, before: Mapping[str, object]) -> None:
    """Demand dist/ as it was, hidden files and folders included."""
    assert snapshot(work.dist) == before
    assert {path.name for path in work.dist.iterdir()} == HELD


@pytest.mark.parametrize("end", ENDS)
@pytest.mark.parametrize("program", ["fpm", "nfpm"])
def test_a_backend_that_fails_half_way_leaves_dist_as_it_was(
    built: Workspace, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, program: str, end: str
) -> None:
    before = snapshot(built.dist)
    fake_program(tmp_path / "bin", program, HALF.replace("{end}", ENDS[end]))
    # What Python's packages bring is looked for beside the Python that runs: nfpm here is the fake one.
    monkeypatch.setenv("PATH", path_with(tmp_path / "bin"))
    monkeypatch.setattr("sys.executable", str(tmp_path / "bin" / "python"))
    replace_in(built.packaging / "settings.toml", "[dns]\nttl = 0 ", "[dns]\nttl = 2 ")
    with pytest.raises(BuildError, match=f"{program} exited with") as caught:
        build_with(built, backend=program)
    assert_untouched(built, before)
    if end == "exit code":
        assert "no luck" in str(caught.value)


@pytest.mark.needs("rpm")
def test_a_backend_that_fails_for_one_format_alone_leaves_both_old_packages(
    built: Workspace, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    before = snapshot(built.dist)
    body = "for word; do case $word in *.rpm) exit 3 ;; esac; done\n" + HALF.replace("{end}", "")
    fake_program(tmp_path / "bin", "fpm", body)
    monkeypatch.setenv("PATH", path_with(tmp_path / "bin"))
    with pytest.raises(BuildError, match="fpm exited with 3"):
        build_with(built, backend="fpm")
    assert_untouched(built, before)


def test_a_mistake_in_the_settings_leaves_dist_as_it_was(built: Workspace, tmp_path: Path) -> None:
    before = snapshot(built.dist)
    (tmp_path / "my.toml").write_text("[dns]\nttl = 7\n")
    with pytest.raises(BuildError):
        build_with(built, settings=tmp_path / "my.toml")
    assert_untouched(built, before)


def test_a_fault_in_the_tree_leaves_dist_as_it_was(built: Workspace) -> None:
    before = snapshot(built.dist)
    (built.files / "etc/consul.d/agent.json.j2").write_text("{")
    with pytest.raises(BuildError, match="no package was written"):
        build_with(built)
    assert_untouched(built, before)


# dist/ on a small file system of its own, in a mount namespace of its own, with so much room beside the old artefacts.
TINY = """
cp -a dist old && mount -t tmpfs -o size=8m none dist && cp -a old/. dist/ || exit 99
dd if=/dev/zero of=dist/filler bs=1k 2>/dev/null
truncate -s -{room}k dist/filler
"$@"
code=$?
cp -a dist seen
exit $code
"""


@pytest.mark.parametrize("room", [0, 8, 32, 80])
@pytest.mark.needs("namespaces")
def test_a_full_disk_leaves_dist_as_it_was(built: Workspace, room: int) -> None:
    """Whatever is written last before the room ends: the packages, the snippet or the sums."""
    before = snapshot(built.dist)
    replace_in(built.packaging / "settings.toml", "[dns]\nttl = 0 ", "[dns]\nttl = 2 ")
    command = [sys.executable, "-m", "invoke", "build", "--backend", "nfpm"]
    inside = ["unshare", "--map-root-user", "--mount", "sh", "-c", TINY.replace("{room}", str(room)), "sh"]
    ended = run([*inside, *command], cwd=built.root, check=False)
    assert ended.returncode in {0, 1}, ended.output
    seen = snapshot(built.root / "seen")
    del seen["filler"]
    if ended.returncode:
        assert seen == before
        assert {path.name for path in (built.root / "seen").iterdir()} == {*HELD, "filler"}
        assert "Traceback" not in ended.output
        assert "o space left" in ended.output
    else:
        assert room == 80
        assert seen != before


def test_a_limit_on_the_size_of_files_leaves_dist_as_it_was(built: Workspace) -> None:
    before = snapshot(built.dist)
    replace_in(built.packaging / "settings.toml", "[dns]\nttl = 0 ", "[dns]\nttl = 2 ")
    # 512 bytes each: enough for the rendered files, too little for a package.
    ended = inv(built, "build", "--backend", "nfpm", before="ulimit -f 32")
    assert ended.returncode == 1
    assert "Traceback" not in ended.output
    assert_untouched(built, before)


@pytest.mark.needs("rpm")
@pytest.mark.parametrize("to_group", [False, True], ids=["to the process", "to the terminal's group"])
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM], ids=["ctrl-c", "a cancelled pipeline"])
def test_ctrl_c_ends_at_once_with_one_line_and_code_130(
    built: Workspace, tmp_path: Path, to_group: bool, number: int
) -> None:
    before = snapshot(built.dist)
    fake_program(tmp_path / "bin", "fpm", SLOW)
    log = tmp_path / "log"
    shell = f"cd '{built.root}' && exec '{sys.executable}' -m invoke build --backend fpm"
    process = start(["sh", "-c", shell], log=log, env={"PATH": path_with(tmp_path / "bin")})
    until = time.monotonic() + scaled(30)
    while len(list((tmp_path / "bin").glob("started-*"))) < 2 and time.monotonic() < until:
        time.sleep(0.05)
    assert len(list((tmp_path / "bin").glob("started-*"))) == 2, log.read_text()
    begin = time.monotonic()
    (os.killpg if to_group else os.kill)(process.pid, number)
    code = process.wait(timeout=scaled(30))
    assert is_within(time.monotonic() - begin, 5)
    assert code == 130
    output = log.read_text().splitlines()
    assert output[-1] == "interrupted: dist/ contains only finished artefacts"
    assert "Traceback" not in log.read_text()
    assert_untouched(built, before)
    for mark in (tmp_path / "bin").glob("started-*"):
        assert not Path("/proc", mark.name.partition("-")[2]).exists(), "the backend's processes have ended too"


def test_ctrl_c_while_the_tree_is_judged_ends_as_well(built: Workspace, tmp_path: Path) -> None:
    before = snapshot(built.dist)
    fake_program(tmp_path / "bin", "dnsmasq", 'touch "$(dirname "$0")/started"; sleep 60')
    replace_in(built.packaging / "settings.toml", "cache_size = 10000", "cache_size = 10001")
    log = tmp_path / "log"
    shell = f"cd '{built.root}' && exec '{sys.executable}' -m invoke build --backend nfpm"
    process = start(["sh", "-c", shell], log=log, env={"PATH": path_with(tmp_path / "bin")})
    until = time.monotonic() + scaled(30)
    while not (tmp_path / "bin" / "started").exists() and time.monotonic() < until:
        time.sleep(0.05)
    begin = time.monotonic()
    process.send_signal(signal.SIGINT)
    assert process.wait(timeout=scaled(30)) == 130
    assert is_within(time.monotonic() - begin, 5)
    # On a busy machine a line before it names the stage that takes so long.
    assert log.read_text().splitlines()[-1] == "interrupted: dist/ contains only finished artefacts"
    assert "Traceback" not in log.read_text()
    assert_untouched(built, before)


def test_unchanged_inputs_are_reported_and_nothing_is_written(built: Workspace) -> None:
    before = snapshot(built.dist), snapshot(built.build)
    again = inv(built, "build", "--backend", "nfpm")
    assert (again.returncode, again.stdout.splitlines()[-2]) == (
        0,
        "up to date: nothing has changed since the last build",
    )
    assert "dist/consul-docker-host_0.2.0_all.deb" in again.stdout
    assert (snapshot(built.dist), snapshot(built.build)) == before


def test_a_changed_input_setting_or_target_is_built_again(built: Workspace) -> None:
    (built.root / "my.toml").write_text("[dns]\nttl = 1\n")
    runs: list[tuple[str, ...]] = [("--settings", "my.toml"), ()]
    for options in runs:
        assert "made" in inv(built, "build", "--backend", "nfpm", *options).stdout, options
    with (built.files / "etc/dnsmasq.d/consul.conf.j2").open("a") as file:
        file.write("# changed\n")
    before = snapshot(built.dist)
    assert "made" in inv(built, "build", "--backend", "nfpm").stdout
    after = snapshot(built.dist)
    assert all(after[name] != before[name] for name in EVERYTHING)


@pytest.mark.parametrize("name", sorted(EVERYTHING))
def test_a_damaged_artefact_is_made_again(built: Workspace, name: str) -> None:
    before = {path: state[0] for path, state in snapshot(built.dist).items()}
    (built.dist / name).write_bytes(b"damaged")
    assert "nothing has changed" not in inv(built, "build", "--backend", "nfpm").stdout
    assert {path: state[0] for path, state in snapshot(built.dist).items()} == before


@pytest.mark.needs("rpm")
def test_another_backend_builds_again(built: Workspace, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    fake_program(tmp_path / "bin", "fpm", HALF.replace("{end}", ""))
    environment = {"PATH": path_with(tmp_path / "bin")}
    assert "backend: fpm (requested)" in inv(built, "build", "--backend", "fpm", env=environment).stdout
    assert "nothing has changed" in inv(built, "build", "--backend", "fpm", env=environment).stdout
    assert "nothing has changed" not in inv(built, "build", "--backend", "nfpm", env=environment).stdout


def test_the_artefacts_of_the_former_version_go_and_foreign_files_stay(built: Workspace, tmp_path: Path) -> None:
    (built.dist / "notes.txt").write_text("mine")
    (built.dist / "consul-docker-host_0.0.9_all.deb").write_text("put here by hand")
    (tmp_path / "my.toml").write_text('[package]\nversion = "0.2.0+site1"\n')
    build_with(built, settings=tmp_path / "my.toml")
    assert set(snapshot(built.dist)) == {
        "consul-docker-host_0.2.0+site1_all.deb",
        "consul-docker-host-0.2.0+site1-1.noarch.rpm",
        SNIPPET,
        PACKAGE_SNIPPET,
        "install.sh",
        "SHA256SUMS",
        "notes.txt",
        "consul-docker-host_0.0.9_all.deb",
    }


def test_one_target_alone_leaves_the_others_and_their_sums(built: Workspace) -> None:
    before = snapshot(built.dist)
    replace_in(built.packaging / "settings.toml", "[dns]\nttl = 0 ", "[dns]\nttl = 2 ")
    build(built, project_settings(built), backend=choose_backend("nfpm"), targets=("deb",), key="other")
    after = snapshot(built.dist)
    assert after[DEB] != before[DEB]
    assert (after[RPM], after[SNIPPET]) == (before[RPM], before[SNIPPET])
    assert {line.split("  ")[1] for line in (built.dist / "SHA256SUMS").read_text().splitlines()} == EVERYTHING - {
        "SHA256SUMS"
    }
    run(["sha256sum", "--check", "--strict", "SHA256SUMS"], cwd=built.dist)


def digests_named(work: Workspace) -> dict[str, str]:
    """Return the digest that the package's snippet has for each format."""
    words = (work.dist / PACKAGE_SNIPPET).read_text().split()
    return dict(word.split("_SHA256=") for word in words if "_SHA256=" in word)


def sums(work: Workspace) -> dict[str, str]:
    """Return the digest of each artefact by SHA256SUMS."""
    lines = (work.dist / "SHA256SUMS").read_text().splitlines()
    return {name: digest for digest, name in (line.split("  ") for line in lines)}


@pytest.mark.parametrize("targets", [("deb", "rpm", "cloud-init"), ("deb",), ("rpm",)], ids="+".join)
@pytest.mark.parametrize("is_changed", [False, True])
def test_the_package_snippet_names_the_packages_in_dist_that_were_made_from_the_same(
    built: Workspace, targets: tuple[str, ...], is_changed: bool
) -> None:
    if is_changed:
        replace_in(built.packaging / "settings.toml", "[dns]\nttl = 0 ", "[dns]\nttl = 2 ")
    build(built, project_settings(built), backend=choose_backend("nfpm"), targets=targets, key="other")
    digests = {"DEB": sums(built)[DEB], "RPM": sums(built)[RPM]}
    assert digests_named(built) == {
        name: digest if name.lower() in targets or not is_changed else "" for name, digest in digests.items()
    }
    run(["sha256sum", "--check", "--strict", "SHA256SUMS"], cwd=built.dist)


def test_a_format_that_dist_lacks_is_named_in_the_table(work: Workspace, capsys: pytest.CaptureFixture[str]) -> None:
    build(work, project_settings(work), backend=choose_backend("nfpm"), targets=("deb", "cloud-init"), key="k")
    assert digests_named(work) == {"DEB": sums(work)[DEB], "RPM": ""}
    table = " ".join(capsys.readouterr().out.split())
    assert "user data of every cloud; rpm hosts refuse it: dist/ has no rpm dist/install.sh " in table


def test_without_a_package_of_this_version_there_is_no_package_snippet(
    built: Workspace, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "my.toml").write_text('[package]\nversion = "0.2.0+site1"\n')
    build(
        built,
        project_settings(built, tmp_path / "my.toml"),
        backend=choose_backend("nfpm"),
        targets=("cloud-init",),
        key="other",
    )
    assert not (built.dist / PACKAGE_SNIPPET).exists()
    assert set(sums(built)) == {DEB, RPM, SNIPPET}
    output = capsys.readouterr().out.splitlines()[-1]
    assert output == f"dist/{PACKAGE_SNIPPET} was not built: dist/ has no package of these settings; run ./inv build"


def test_a_build_leaves_no_standalone_snippet_in_dist(built: Workspace) -> None:
    """Release 0.8.0 wrote them in every build."""
    for name in ("standalone.yaml", "standalone-dnf.yaml"):
        (built.dist / "cloud-init" / name).write_text("#cloud-config\n")
    build_with(built)
    assert set(snapshot(built.dist)) == EVERYTHING


def test_the_sums_are_those_of_the_artefacts(built: Workspace) -> None:
    checked = run(["sha256sum", "--check", "--strict", "SHA256SUMS"], cwd=built.dist).stdout.splitlines()
    assert sorted(checked) == sorted(f"{name}: OK" for name in EVERYTHING - {"SHA256SUMS"})


def test_artefacts_are_readable_by_all_whatever_the_umask(work: Workspace) -> None:
    before = os.umask(0o077)
    try:
        build_with(work)
    finally:
        os.umask(before)
    modes = {name: state[1] for name, state in snapshot(work.dist).items()}
    assert modes == dict.fromkeys(modes, 0o644) | {"install.sh": 0o755}


@pytest.mark.needs("systemd")
def test_the_summary_names_artefacts_backend_and_validators(
    work: Workspace, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("consul_docker_host.core.run.SYSTEM_PATH", "/usr/bin:/bin")
    monkeypatch.setenv("PATH", "/nowhere")
    build_with(work)
    output = capsys.readouterr().out
    assert "backend: nfpm (requested)" in output
    for name in EVERYTHING - {"SHA256SUMS"}:
        (line,) = [line for line in output.splitlines() if line.startswith(f"dist/{name} ")]
        assert "KiB" in line
    rows = {line.split()[0]: line for line in output.splitlines() if line.startswith("dist/")}
    assert rows[f"dist/{DEB}"].endswith(" apt")
    assert rows[f"dist/{PACKAGE_SNIPPET}"].endswith(" user data of every cloud")
    assert rows[f"dist/{SNIPPET}"].endswith(" user data of NoCloud, LXD, Proxmox")
    output = " ".join(output.split())
    # nft and dnsmasq live in sbin.
    assert "skipped (not installed): dnsmasq configuration (dnsmasq)" in output
    assert "guard rules (nft)" in output
    assert "validated: units" in output


def test_a_changed_archive_key_is_built_again(built: Workspace) -> None:
    key = built.root / "archive.asc"
    key.write_text(ARCHIVE_KEY)
    (built.root / "my.toml").write_text('[repository]\nkey_file = "archive.asc"\n')
    command = ("build", "--backend", "nfpm", "--settings", "my.toml")
    assert inv(built, *command).returncode == 0
    assert "nothing has changed" in inv(built, *command).stdout
    key.write_text(ARCHIVE_KEY.replace("-----END", "changed\n-----END"))
    assert "nothing has changed" not in inv(built, *command).stdout
    assert "changed" in (built.dist / "cloud-init" / "repository.yaml").read_text()


def test_two_builds_of_one_checkout_take_turns(built: Workspace) -> None:
    with ThreadPoolExecutor() as pool:
        with only_one(built):
            other = pool.submit(inv, built, "render")
            assert not wait([other], timeout=2).done
        assert other.result().returncode == 0


def test_what_a_killed_build_left_is_swept(built: Workspace) -> None:
    (built.dist / ".new-killed" / "cloud-init").mkdir(parents=True)
    (built.dist / ".new-killed" / "half.deb").write_bytes(b"half")
    (built.root / "CHANGELOG.md").write_text((built.root / "CHANGELOG.md").read_text() + "\n")
    assert inv(built, "build", "--backend", "nfpm").returncode == 0
    assert not list(built.dist.glob(".new-*"))


def test_what_an_earlier_build_made_from_other_settings_is_named(built: Workspace, tmp_path: Path) -> None:
    (tmp_path / "my.toml").write_text("[dns]\nttl = 1\n")
    done = inv(built, "build.deb", "--backend=nfpm", f"--settings={tmp_path / 'my.toml'}", "--json")
    assert done.returncode == 0, done.output
    left = {line.split()[0] for line in done.stderr.splitlines() if "is left from an earlier build" in line}
    assert left == {f"dist/{name}" for name in (RPM, SNIPPET)}
    said = " ".join(done.stderr.split())
    assert "rpm hosts refuse it: dist/ has no rpm" in said, "the snippet must not name that one"
    assert "dist/ had artefacts of the defaults; --out DIR keeps those of both" in done.stderr
    report = json.loads(done.stdout)
    assert report["settings"] == f"--settings {tmp_path / 'my.toml'}"
    assert {Path(each["path"]).name for each in report["artefacts"]} == {DEB, "package.yaml", "install.sh"}


def test_flavours_in_directories_of_their_own_leave_dist_alone(built: Workspace, tmp_path: Path) -> None:
    before = snapshot(built.dist)
    for name in ("eu-1", "us-1"):
        done = inv(built, "build.deb", "--backend=nfpm", f"--set=consul.datacenter={name}", f"--out={tmp_path / name}")
        assert done.returncode == 0, done.output
        assert str(tmp_path / name / DEB) in done.stdout
    assert snapshot(built.dist) == before
    assert len({(tmp_path / name / DEB).read_bytes() for name in ("eu-1", "us-1")}) == 2
    again = inv(built, "build.deb", "--backend=nfpm", "--set=consul.datacenter=eu-1", f"--out={tmp_path / 'eu-1'}")
    assert again.stdout.endswith("up to date: nothing has changed since the last build\n")
