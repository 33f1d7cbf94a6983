"""The Go toolchain: the machine's own where it is new enough, and builds that depend on the pins alone."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed import golang
from tests.unit.kit import fake_program, path_with


@pytest.mark.parametrize(
    ("printed", "version"),
    [("go version go1.26.6 linux/amd64", (1, 26, 6)), ("go version go1.25", (1, 25)), ("nothing", ())],
)
def test_a_go_reports_its_version(tmp_path: Path, printed: str, version: tuple[int, ...]) -> None:
    assert golang.go_version(fake_program(tmp_path, "go", f"echo '{printed}'")) == version


@pytest.mark.parametrize("version", ["1.27.0", "1.100.2"])
def test_a_go_that_is_new_enough_is_taken(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, version: str) -> None:
    own = fake_program(tmp_path / "bin", "go", f"echo 'go version go{version} linux/amd64'")
    monkeypatch.setenv("PATH", path_with(own.parent))
    assert golang.go_program() == own


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        ("echo go version go1.26.8 linux/amd64", "/go: is Go 1.26.8"),
        ("exit 1", "/go: does not report a version"),
        ("", "go is not on the PATH"),
    ],
)
def test_without_such_a_go_the_error_says_what_to_install(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, script: str, reason: str
) -> None:
    own = fake_program(tmp_path, "go", script) if script else None
    monkeypatch.setattr("consul_docker_host.core.run.find_program", lambda _: own)
    with pytest.raises(BuildError, match=f"{reason}\n  install Go 1.27 or later from https://go.dev/dl/"):
        golang.go_program()


def test_every_module_requires_the_go_that_the_error_names() -> None:
    modules = [path for top in ("locks", "packaging", "tests") for path in (ROOT / top).rglob("go.mod")]
    required = {line for path in modules for line in path.read_text().splitlines() if line.startswith("go ")}
    assert required == {"go {}.{}.0".format(*golang.OLDEST)}
    assert "Go {}.{} ".format(*golang.OLDEST) in golang.INSTALL


def test_a_build_depends_on_the_module_s_pins_and_not_on_the_user_s_go(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    seen: dict[str, Any] = {}

    def run(argv: Sequence[str], *, cwd: Path, env: Mapping[str, str], **_: object) -> None:
        seen.update(argv=list(argv), cwd=cwd, env=env)

    monkeypatch.setattr(golang, "go_program", lambda: Path("/go"))
    monkeypatch.setattr("consul_docker_host.core.run.run", run)
    monkeypatch.setenv("GOFLAGS", "-race")
    monkeypatch.setenv("GOPROXY", "https://proxy.example")
    golang.build_program(tmp_path, "example.com/x", tmp_path / "x", variables={"main.version": "7"})
    assert seen["argv"][0] == "/go"
    assert "-s -w -X main.version=7" in seen["argv"]
    assert {"-mod=readonly", "-trimpath"} <= set(seen["argv"])
    assert seen["cwd"] == tmp_path
    assert (seen["env"]["GOFLAGS"], seen["env"]["GOENV"]) == ("-buildvcs=false -gcflags=all=-dwarf=false", "off")
    assert seen["env"]["GOPROXY"] == "https://proxy.example"
