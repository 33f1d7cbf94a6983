"""Each maintainer script is assembled into one complete file."""

import re

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.package.description import FORMATS
from consul_docker_host.package.plans import make_plan
from consul_docker_host.settings.load import project_settings


def test_a_package_gets_complete_scripts_and_no_others_than_those_of_the_project(work: Workspace) -> None:
    plan = make_plan(project_settings(work), work)
    folder = work.packaging / "scripts"
    for package_format in FORMATS:
        for name, path in plan.scripts[package_format].items():
            source = (folder / package_format / name).read_text()
            made = path.read_text().expandtabs(4)
            header = re.match(r"(#.*\n)*", source)
            assert header
            assert made.startswith(header[0])
            # An rpm has its scripts uncompressed, so only the header explains them there.
            comments = re.findall(r"^ *# (?!shellcheck)", source[header.end() :], re.MULTILINE)
            is_shortened = package_format == "rpm" and bool(comments)
            assert path.is_relative_to(folder) == (". lifecycle/" not in source and not is_shortened)
            if is_shortened:
                assert not re.search(r"^ *# (?!shellcheck)", made[header.end() :], re.MULTILINE)
                source = "".join(line for line in source.splitlines(keepends=True) if not re.match(" *# ", line))
            assert not re.search(r"^\. [a-z/-]+\.sh$", made, re.MULTILINE)
            assert made.count("#!") == (0 if name == "triggers" else 1)
            # What is not shared stands in the order of the source, and sh understands the whole.
            rest = iter(made.splitlines())
            assert all(line in rest for line in source.splitlines() if not line.startswith(". "))
            if name != "triggers":
                run(["sh", "-n", str(path)])


def test_deb_and_rpm_share_each_text_of_the_lifecycle(work: Workspace) -> None:
    folder = work.packaging / "scripts"
    for shared in sorted((folder / "lifecycle").iterdir()):
        line = f"\n. lifecycle/{shared.name}\n"
        users = {
            package_format: [path.name for path in (folder / package_format).iterdir() if line in path.read_text()]
            for package_format in FORMATS
        }
        named = [name for name in FORMATS if shared.name.startswith(f"{name}-")]
        assert [name for name in FORMATS if users[name]] == (named or list(FORMATS)), (shared.name, users)


def test_a_shared_text_that_is_missing_is_refused(work: Workspace) -> None:
    (work.packaging / "scripts/lifecycle/after-removal.sh").unlink()
    with pytest.raises(BuildError, match=r"scripts/deb/postrm: lifecycle/after-removal\.sh: no such file"):
        make_plan(project_settings(work), work)
