"""Scripts are judged by shellcheck once for each content, and a part's change concerns all that may read it."""

import sys
from collections.abc import Callable, Sequence
from pathlib import Path

import pytest

from consul_docker_host.core.run import Result, run
from consul_docker_host.verify import packages
from consul_docker_host.verify.packages import check_scripts, is_shell

GOOD = '#!/bin/sh\n. "$LIB/part.sh"\necho "$name"\n'
PART = "# shellcheck shell=sh disable=SC2034\nname=1\n"
Check = Callable[[], Result]


@pytest.fixture
def asked(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Record which scripts the real shellcheck gets."""
    names: list[str] = []

    def note(argv: Sequence[str], **options: object) -> Result:
        names.extend(Path(word).name for word in argv[1:] if not word.startswith("-"))
        return run(argv, **options)  # type: ignore[arg-type]

    monkeypatch.setattr(packages, "run", note)
    return names


@pytest.fixture
def check(tmp_path: Path) -> Check:
    (tmp_path / "one").write_text(GOOD)
    (tmp_path / "two").write_text("#!/bin/sh\necho two\n")
    (tmp_path / "part.sh").write_text(PART)
    names = [Path(name) for name in ("one", "two", "part.sh")]
    return lambda: check_scripts(names, source_paths=(str(tmp_path),), cwd=tmp_path)


def test_what_was_accepted_is_not_checked_again_until_it_or_a_part_changes(
    tmp_path: Path, check: Check, asked: list[str]
) -> None:
    assert check().returncode == 0
    assert asked == ["one", "two", "part.sh"]
    asked.clear()
    assert (check().returncode, asked) == (0, [])
    (tmp_path / "two").write_text("#!/bin/sh\necho three\n")
    assert (check().returncode, asked) == (0, ["two"])
    asked.clear()
    (tmp_path / "part.sh").write_text(PART.replace("name=1", "other=1"))
    refused = check()
    assert (refused.returncode, asked) == (1, ["one", "two", "part.sh"])
    assert "SC2154" in refused.output, "a part no longer sets what a script reads"


def test_a_refusal_is_not_remembered(tmp_path: Path, check: Check, asked: list[str]) -> None:
    (tmp_path / "two").write_text("#!/bin/sh\nrm -rf $1/*\n")
    for _ in range(2):
        refused = check()
        assert refused.returncode == 1
        assert "two line 2" in refused.output
    assert asked == ["one", "two", "part.sh"] * 2


def test_a_new_shellcheck_checks_everything(tmp_path: Path, check: Check, monkeypatch: pytest.MonkeyPatch) -> None:
    assert check().returncode == 0
    newer = tmp_path / "shellcheck"
    newer.write_text(f"#!{sys.executable}\nraise SystemExit(1)\n")
    newer.chmod(0o755)
    monkeypatch.setattr(packages, "python_program", lambda _: str(newer))
    assert check().returncode == 1


@pytest.mark.parametrize(
    ("content", "expected"),
    [
        (b"#!/bin/sh\n", True),
        (b"# A part.\n# shellcheck shell=sh\n", True),
        (b"#!/bin/bash\n", False),
        (b"a=1\n", False),
    ],
)
def test_a_script_is_known_by_its_first_lines(content: bytes, expected: bool) -> None:
    assert is_shell(content) is expected
