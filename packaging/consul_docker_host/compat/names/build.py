"""What the module ``build`` of 0.1.0 had."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from consul_docker_host.backends import Choice, choose_backend
from consul_docker_host.build import artefacts
from consul_docker_host.build.artefacts import SUMS, TARGETS, Artefact, summary
from consul_docker_host.compat.names.plan import former_plan
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace, fresh_folder
from consul_docker_host.package.changelog import Release
from consul_docker_host.package.plan import Plan
from consul_docker_host.package.plans import make_consul_plan as _consul_plan
from consul_docker_host.package.plans import make_keyring_plan as _keyring_plan
from consul_docker_host.package.plans import make_plan as _plan
from consul_docker_host.settings.load import project_settings
from consul_docker_host.settings.model import Settings
from consul_docker_host.settings.sources import Given
from consul_docker_host.verify import validate_tree, verdict_lines
from consul_docker_host.verify.rules import check_tree

__all__ = [
    "SUMS", "TARGETS", "Artefact", "build", "fresh_folder", "judge_tree", "judgement", "kind", "make_artefacts",
    "make_consul_plan", "make_keyring_plan", "make_plan", "publish", "refuse_faults", "summary",
]  # fmt: skip

judge_tree = validate_tree
judgement = verdict_lines
publish = artefacts.replace_artefacts


def _settings(work: Workspace, file: Path | None) -> Settings:
    return project_settings(work, file) if file else project_settings(work)


def make_plan(work: Workspace, settings: Path | None) -> Plan:
    """Render the tree and return the plan of the package."""
    return former_plan(_plan(_settings(work, settings), work))


def make_keyring_plan(work: Workspace, settings: Path | None) -> Plan | None:
    """Render the keyring package's tree and return its plan; None if the settings name no key."""
    plan = _keyring_plan(_settings(work, settings), work)
    return former_plan(plan) if plan else None


def make_consul_plan(work: Workspace, program: bytes, licence: bytes, release: Release, *, architecture: str) -> Plan:
    """Render the tree of Consul's package around the program and return its plan."""
    settings = project_settings(work)
    plan = _consul_plan(settings, work, program=program, licence=licence, release=release, architecture=architecture)
    return former_plan(plan)


def refuse_faults(plan: Plan) -> None:
    """Check the tree in this process; raise BuildError with every finding."""
    if findings := "\n".join(map(str, check_tree(plan))):
        raise BuildError(findings, hint=f"no package was written; the rendered files are in {plan.tree}")


def build(work: Workspace, *, backend: str, targets: tuple[str, ...], settings: Path | None, key: str) -> None:
    """Build the targets into dist/, and print the artefacts."""
    choice, origin = choose_backend(backend), Given(files=(str(settings),) if settings else ()).summary
    artefacts.build(work, _settings(work, settings), choice=choice, targets=targets, key=key, origin=origin)


def make_artefacts(plans: Sequence[Plan], choice: Choice, targets: tuple[str, ...], folder: str) -> list[Artefact]:
    """Validate the plans, write the targets into ``folder``, and return the artefacts."""
    return artefacts.make_artefacts(Workspace(), plans, choice, targets, folder)[0]


def kind(name: str) -> str:
    """Return the target that an artefact of this name belongs to."""
    return "cloud-init" if name.startswith("cloud-init/") else Path(name).suffix.lstrip(".")
