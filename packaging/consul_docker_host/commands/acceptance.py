"""The task that tests the user's own package."""

import collections
import contextlib
import os
import shlex
from collections.abc import Iterator, Sequence
from pathlib import Path
lazy import secrets
lazy import tempfile

from consul_docker_host.commands.build import ALL, build_into, read_settings
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.incomplete import refuse_incomplete
from consul_docker_host.core.invocation import command
from consul_docker_host.core.report import fitted, say, warn
from consul_docker_host.core.workspace import PROJECT, Workspace, only_one
from consul_docker_host.settings.sources import NOTHING_GIVEN, Given
lazy from consul_docker_host.acceptance import kind as cluster
lazy from consul_docker_host.acceptance.consul import Consul, choose
lazy from consul_docker_host.acceptance.published import fetch_published
lazy from consul_docker_host.acceptance.report import failing_until_done, report_file
lazy from consul_docker_host.acceptance.runner import OwnTests, engine, run_checks
lazy from consul_docker_host.acceptance.secret_files import why_undeployable
lazy from consul_docker_host.acceptance.subject import Application, Subject
lazy from consul_docker_host.package.applications import needs_of
lazy from consul_docker_host.package.control import artefact_name
lazy from consul_docker_host.package.description import Format, load_package
lazy from consul_docker_host.package.plans import make_plan
lazy from consul_docker_host.settings.model import Settings
lazy from consul_docker_host.testbed.distributions import Distribution, select
lazy from consul_docker_host.verify.rules import is_own_unit

MAGIC = {".deb": b"!<arch>\n", ".rpm": b"\xed\xab\xee\xdb"}


def run_acceptance(  # noqa: PLR0913 - one for each option
    *,
    settings: Given = NOTHING_GIVEN,
    distro: str = "debian-13",
    junit: str = "",
    upgrade_from: str = "",
    tests: str = "",
    keep: bool = False,
    args: str = "",
    consul: str = "",
    strict: bool = False,
    drills: bool = False,
) -> None:
    """Build your package, then install, use and remove it on two hosts in containers, and run your own tests there.

    A server and a client run the Consul of consul.version, and the summary names the one that they ran.
    """
    work = Workspace()
    with failing_until_done(Path(junit)) if junit else contextlib.nullcontext():
        distributions = distributions_of(distro)
        for each in distributions if junit else ():
            report_file(Path(junit), each.name).unlink(missing_ok=True)
        arguments = own_arguments(work, tests, args)
        own = OwnTests(project=work.project, arguments=arguments) if arguments else None
        with tempfile.TemporaryDirectory(prefix="cdh-test-") as folder:
            chosen = settings_for(work, settings, distributions)
            earlier = earlier_package(upgrade_from, chosen, distributions, Path(folder))
            agent = choose(chosen.consul.model_dump(), file=consul, is_strict=strict, folder=Path(folder))
            with _on_path(agent.program.parent):
                subjects = build_subjects(work, settings, distributions, earlier, chosen=chosen, consul=agent)
            with engine() as (client, url):
                placed = (subject.model_copy(update={"engine": url}) for subject in subjects)
                reports = [run_checks(client, each, agent, own=own, keep=keep, drills=drills) for each in placed]
        if strict and chosen.applications and not any(each.failed or each.has_tested_applications for each in reports):
            reports[-1].add("the applications", "error", "none was tested, which --strict refuses")
        for report in reports if junit else ():
            report.write(report_file(Path(junit), report.name))
    for line in ("== summary", *(line for report in reports for line in report.lines()), f"tested with {agent}"):
        say(fitted(line))
    if failed := [report.name for report in reports if report.failed]:
        hint = "" if keep else "with --keep the failed hosts keep running, so that you can enter them"
        raise BuildError(f"the package failed on {', '.join(failed)}", hint=hint)
    say(f"next: {next_step(work)}")


def next_step(work: Workspace) -> str:
    """Return what a user does with a package that has passed."""
    if (work.project / "fleet.py").exists():
        return f"to see what a deploy would change, run: {command()} deploy --inventory fleet.py --dry"
    return f"to write the inventory of your hosts, run: {command()} deploy.init"


@contextlib.contextmanager
def _on_path(directory: Path) -> Iterator[None]:
    """Let the build find a validator in this directory if the machine has none."""
    former = os.environ.get("PATH", "")
    os.environ["PATH"] = os.pathsep.join(filter(None, (former, str(directory))))
    try:
        yield
    finally:
        os.environ["PATH"] = former


def distributions_of(text: str) -> list[Distribution]:
    """Return the distributions that --distro names."""
    names = dict.fromkeys(filter(None, map(str.strip, text.split(","))))
    return [distribution for name in names or [repr(text)] for distribution in select(name)]


def own_arguments(work: Workspace, tests: str, args: str) -> list[str]:
    """Return pytest's arguments for the user's tests; empty if there are none."""
    paths = [Path(name).absolute() for name in map(str.strip, tests.split(",")) if name]
    for path in paths:
        if not Path(str(path).partition("::")[0]).exists():
            raise BuildError(f"--tests {tests}: {path} does not exist")
    default = work.project / "tests"
    # A checkout's tests/ has the builder's own suites.
    if not paths and work.project != work.root and any((*default.rglob("test_*.py"), *default.rglob("*_test.py"))):
        paths = [default]
    if args and not paths:
        raise BuildError(f"--args {args}: is for your own tests, and there are none", hint="name them with --tests")
    try:
        return ["-v", *map(str, paths), *shlex.split(args)] if paths else []
    except ValueError as error:
        raise BuildError(f"--args {args}: {error}") from error


def earlier_package(name: str, chosen: Settings, distributions: Sequence[Distribution], folder: Path) -> Path | None:
    """Return a copy in ``folder`` of the package that --upgrade-from names: the build would remove it from dist/."""
    if not name or (name == "published" and not chosen.repository.key_file):
        return None
    if name == "published":
        return fetch_published(chosen.repository.url, chosen.package.name, chosen.package.version, folder)
    path = Path(name)
    data = path.read_bytes()
    if path.suffix not in MAGIC or not data.startswith(MAGIC[path.suffix]):
        raise BuildError(f"--upgrade-from {name}: is neither a .deb nor an .rpm")
    if all(f".{each.family}" != path.suffix for each in distributions):
        raise BuildError(
            f"--upgrade-from {name}: {', '.join(each.name for each in distributions)} cannot install it",
            hint=f"add a distribution that can: --distro {'debian-13' if path.suffix == '.deb' else 'rocky-9'}",
        )
    (folder / path.name).write_bytes(data)
    return folder / path.name


def settings_for(work: Workspace, settings: Given, distributions: Sequence[Distribution]) -> Settings:
    """Return the settings; raise BuildError if one of the distributions cannot test them."""
    chosen = read_settings(work, settings)
    for path, name in chosen.test.files.items():
        refuse_incomplete(work.project / name, f"test.files: {name}")
        if not (work.project / name).is_file():
            raise BuildError(f"test.files: {name} is not a file", hint=f"name a local file with the content for {path}")
        if reason := why_undeployable(path, work.project / name):
            warn(f"test.files: the deploy could not write {name} to {path}, because {reason}")
    for each in distributions:
        if chosen.consul.run == "container" and each.family != "deb":
            raise BuildError(
                f'--distro {each.name}: consul.run = "container" needs Docker, which only deb test hosts have',
                hint="use --distro debian-13",
            )
    return chosen


def build_subjects(
    work: Workspace,
    settings: Given,
    distributions: Sequence[Distribution],
    earlier: Path | None = None,
    *,
    chosen: Settings | None = None,
    consul: Consul | None = None,
) -> list[Subject]:
    """Build the packages as the task `build` does, and return what is to be tested on each distribution.

    ``consul`` validates the configuration of both roles.
    """
    chosen = chosen or settings_for(work, settings, distributions)
    build_into(work, *ALL, settings=settings, chosen=chosen)
    with only_one(work):
        plan = make_plan(chosen, work)
        no_client = cluster.validate_roles(plan, consul, chosen.consul.role) if consul else ""
        other_cluster = cluster.other_cluster(chosen.model_dump(), plan)
    paths = (Path(entry.path) for entry in plan.entries if is_own_unit(entry))
    # Neither drop-ins nor templates can be started.
    units = {path.name for path in paths if path.parent.name == "system" and "@." not in path.name}
    ours = load_package(work.packaging / "packages" / f"{PROJECT}.toml").relations
    subjects, applications = [], _applications(chosen, work)
    for each in distributions:
        kind: Format = "deb" if each.family == "deb" else "rpm"
        subject = Subject(
            distribution=each,
            package=work.dist / artefact_name(plan, kind),
            settings=chosen.model_dump(mode="json"),
            files={f"/{entry.path}": (entry.installed_mode, entry.sha256) for entry in plan.entries_for(kind)},
            depends=tuple(
                one for one in plan.relations.named("depends", kind) if one not in ours.named("depends", kind)
            ),
            earlier=earlier if earlier and earlier.suffix == f".{kind}" else None,
            is_init=not other_cluster,
            other_cluster=other_cluster,
            no_client=no_client,
            units=tuple(sorted(units)),
            applications=applications,
            needs_network=chosen.test.needs_network,
            given_files={path: work.project / name for path, name in chosen.test.files.items()},
        )
        subjects.append(subject)
    return subjects


def _applications(chosen: Settings, work: Workspace) -> tuple[Application, ...]:
    # Applications that share a password need the same value.
    throwaway: dict[str, str] = collections.defaultdict(lambda: secrets.token_hex(16))
    found = []
    for each in chosen.applications:
        needs = needs_of(each, chosen, work)
        files = dict.fromkeys(each.secret_owners, False) | dict(needs.files)
        application = Application(
            name=each.name,
            images=needs.images,
            archives=tuple(work.project / name for name in each.images),
            variables={name: throwaway[name] for name in needs.variables} | dict(chosen.test.variables),
            files={path: "" if is_env else throwaway[path] for path, is_env in files.items()},
            data=needs.data,
            awaits_job=needs.awaits_job,
            secret_owners=dict(each.secret_owners),
        )
        found.append(application)
    return tuple(found)
