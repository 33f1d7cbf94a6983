"""Define Invoke's tasks: map names to functions and a BuildError to an exit code. There is no logic here."""

from __future__ import annotations

import functools
import inspect
import signal
import sys
from collections.abc import Callable
from pathlib import Path

from invoke.collection import Collection
from invoke.context import Context
from invoke.exceptions import Exit

# The source root. It is not a package itself: PyPI's `packaging` must stay importable.
sys.path.insert(0, str(Path(__file__).absolute().parent / "packaging"))

from consul_docker_host.commands import bench, build, deploy, docs, image, release, repository, test
from consul_docker_host.commands.options import OptionTask, arguments_of, group_of, help_of, options_of
from consul_docker_host.commands.program import Inv
from consul_docker_host.commands.short_flags import accept_deprecated
from consul_docker_host.core.environment import Environment, ensure, hold
from consul_docker_host.core.errors import BuildError, describe, was_interrupted
from consul_docker_host.core.workspace import ROOT

ENVIRONMENT = Environment(root=ROOT)
hold(ENVIRONMENT)


def wired(task: str, function: Callable[..., None]) -> OptionTask:
    """Return a task with the function's own options that reports a mistake in one message instead of a traceback."""

    @functools.wraps(function)
    def body(context: Context, **options: object) -> None:
        if context.config.run.dry:  # only plain `invoke` accepts it: see WITHOUT_EFFECT
            raise Exit("unknown option --dry\n  ./inv --help shows all options", code=1)
        # A cancelled pipeline sends these signals; they end the task like Ctrl-C, with nothing left behind.
        for number in (signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, signal.default_int_handler)
        try:
            arguments = arguments_of(function, accept_deprecated(task, options, sys.argv))
            if task in test.CHECKS:
                test.CHECKS[task](**arguments)
            if needed:
                ensure(ENVIRONMENT, needed, task=task)
            function(**arguments)
        except (KeyboardInterrupt, BuildError, OSError, MemoryError) as error:
            if was_interrupted(error):
                raise Exit("interrupted: dist/ contains only finished artefacts", code=130) from None
            raise Exit(describe(error), code=1) from None

    needed, options = group_of(task), options_of(function)
    context = inspect.Parameter("context", inspect.Parameter.POSITIONAL_OR_KEYWORD)
    body.__signature__ = inspect.Signature([context, *options])  # type: ignore[attr-defined]
    return OptionTask(body, help={option.name: help_of(task, option.name) for option in options}, task=task)


def group(name: str, default: Callable[..., None] | None, **members: Callable[..., None]) -> Collection:
    """Return a collection of tasks; ``default`` runs under the group's own name."""
    collection = Collection(name)
    if default:
        collection.add_task(wired(name, default), name="all", default=True)
    for member, function in members.items():
        task = member.replace("_", "-")
        collection.add_task(wired(f"{name}.{task}", function), name=task)
    return collection


ns = Collection(
    group(
        "build",
        build.build_all,
        deb=build.build_deb,
        rpm=build.build_rpm,
        cloud_init=build.build_cloud_init,
    ),
    group(
        "test",
        test.run_all_tests,
        unit=test.run_unit_tests,
        package=test.run_package_tests,
        smoke=test.run_smoke_tests,
        install=test.run_install_tests,
        attack=test.run_attack_tests,
        clients=test.run_client_tests,
        repository=test.run_repository_tests,
        deploy=test.run_deploy_tests,
        vm=test.run_vm_tests,
        image=test.run_image_tests,
        repeat=test.repeat_test,
        times=test.write_times,
    ),
    group("repo", repository.publish_repository, key=repository.make_repository_key),
    group("deploy", deploy.deploy, init=deploy.deploy_init, status=deploy.deploy_status, remove=deploy.deploy_remove),
    group(
        "image",
        image.make_image,
        ami=image.make_ami,
        confext=image.make_confext,
        diff=image.compare_images,
        ignition=image.make_ignition,
    ),
    group("release", release.release, notes=release.print_notes, sbom=release.write_sbom),
    group("setup", None, completion=build.setup_completion, fpm=build.setup_fpm, system=test.setup_system),
    group(
        "bench",
        None,
        build=bench.bench_build,
        check=bench.bench_check,
        deploy=bench.bench_deploy,
        dns=bench.bench_dns,
        guard=bench.bench_guard,
        host=bench.bench_host,
        image=bench.bench_image,
        install=bench.bench_install,
        record=bench.record_figures,
        registrar=bench.bench_registrar,
        repo=bench.bench_repository,
        test=bench.bench_test,
    ),
)
for name, function in (
    ("render", build.render),
    ("verify", test.verify),
    ("lint", test.lint),
    ("docs", docs.build_docs),
    ("consul", repository.build_consul),
    ("lock", build.lock),
    ("cache", test.show_cache),
    ("clean", build.clean),
):
    ns.add_task(wired(name, function), name=name)

if __name__ == "__main__":
    Inv(ns).run()
