"""One list of distributions: what the workflow tests is what the list calls official."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.distributions import (
    Distribution,
    Family,
    nightly_matrix,
    platform_rows,
    read_distributions,
    select,
    workflow_matrix,
)
from consul_docker_host.testbed.official import wanted

PROMISED = (
    *("debian-12", "debian-13", "ubuntu-22.04", "ubuntu-24.04", "ubuntu-26.04"),
    *("rocky-9", "rocky-10", "fedora-43", "fedora-44", "amazonlinux-2023", "opensuse-leap-16.0"),
)
WORKFLOW = ROOT / ".github" / "workflows" / "20-distributions.yml"


@pytest.fixture
def jobs() -> dict[str, Any]:
    """Return the workflow's jobs."""
    found: dict[str, Any] = yaml.safe_load(WORKFLOW.read_text())["jobs"]
    return found


def test_the_matrix_has_every_promised_distribution_on_both_architectures() -> None:
    pairs = {(job["distro"], job["architecture"]) for job in workflow_matrix()["include"]}
    assert pairs == {(name, architecture) for name in PROMISED for architecture in ("amd64", "arm64")}


def test_the_workflow_takes_its_matrix_from_the_list(jobs: dict[str, Any]) -> None:
    assert "python3 -m consul_docker_host.testbed.distributions" in jobs["list"]["steps"][-1]["run"]
    assert jobs["install"]["strategy"]["matrix"] == "${{ fromJSON(needs.list.outputs.matrix) }}"
    (step,) = [step for step in jobs["install"]["steps"] if "./inv" in step.get("run", "")]
    assert './inv test.install --distro "$DISTRO" --args=--official' in step["run"]
    assert step["env"] == {"DISTRO": "${{ matrix.distro }}"}
    text = WORKFLOW.read_text()
    assert all(f"${{{{ matrix.{key} }}}}" in text for key in workflow_matrix()["include"][0])


@pytest.mark.parametrize("distribution", read_distributions(), ids=lambda one: one.name)
def test_each_can_be_made(distribution: Any) -> None:
    assert distribution.image
    script, installed, near = wanted(distribution)
    assert script == {Family.DEB: "apt.sh", Family.RPM: "rpm.sh"}[distribution.family]
    assert "dnsmasq" in near
    assert not set(near) & {"consul", "docker"}
    assert ("systemd-sysvinit" in installed) is (distribution.manager == "zypper")


def test_the_platforms_are_named_by_what_ran_on_them() -> None:
    def system(title: str, *, has_passed: bool) -> Distribution:
        return Distribution(name="x", title=title, has_passed=has_passed, family=Family.DEB, image="x")

    found = platform_rows(
        [
            *(system(title, has_passed=True) for title in ("Debian 12", "Debian 9", "")),
            *(system(title, has_passed=False) for title in ("Rocky Linux 10", "Ubuntu 26.04")),
        ]
    )
    assert [names for names, _ in found] == ["Debian 9, 12", "Rocky Linux 10; Ubuntu 26.04"]
    assert [state.endswith("not run") for _, state in found] == [False, True]


def test_the_manual_has_the_table_of_platforms():
    page = (ROOT / "docs/reference/limits.md").read_text()
    assert [row for row in platform_rows(read_distributions()) if f"| {' | '.join(row)} |" not in page] == []


def test_a_release_that_has_ended_is_listed_as_unsupported():
    rows = [row for row in platform_rows(read_distributions()) if "11" in row[0]]
    assert rows == [("Debian 11", "not supported: past its end of life")]


@pytest.mark.parametrize("first", [0, 20818])
def test_six_nights_run_every_job_of_the_matrix(first):
    ran = [job for day in range(first, first + 6) for job in nightly_matrix(day)["include"]]
    assert [job for job in workflow_matrix()["include"] if job not in ran] == []


def test_the_workflow_has_a_host_with_the_oldest_python():
    with_python_3_9 = {"rocky-9", "amazonlinux-2023"}
    assert with_python_3_9 & {job["distro"] for job in workflow_matrix()["include"]}


def test_a_plain_run_is_of_the_local_ones() -> None:
    assert {each.name for each in select("")} == {"debian-12", "debian-13", "rpm-12"}


def test_a_mistake_in_the_list_is_reported(tmp_path: Path) -> None:
    path = tmp_path / "distributions.toml"
    path.write_text('[[distribution]]\nname = "x"\nfamily = "tar"\nimage = "x"\n')
    with pytest.raises(BuildError, match=r"^distributions\.toml: x: 'tar' is not a valid Family"):
        read_distributions(path)
