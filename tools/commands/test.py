"""The tasks that test and lint."""

import contextlib
import os
import shlex
from collections.abc import Callable, Collection, Iterator, Mapping
from functools import partial
from typing import Any

from consul_docker_host.commands.build import ALL, build_into, read_settings
from consul_docker_host.commands.verify import verify
from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.report import say
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.sources import NOTHING_GIVEN, Given
lazy from consul_docker_host.testbed.consul_binary import VARIABLE, VERSION, consul_binary, consul_folder
lazy from consul_docker_host.testbed.smoke import make_tars
lazy from tools import lint as linters
lazy from tools.runner import cache, choices, repeat, suites
lazy from tools.runner import consul as runner
lazy from tools.runner.choices import OF_SOURCES, Choice
lazy from tools.runner.results import SuiteResult


def lint() -> None:
    """Check style, types and imports, with ruff, mypy, import-linter, shellcheck and shfmt."""
    _test("lint")


def run_all_tests(  # noqa: PLR0913 - one for each option
    *,
    all: bool = False,  # noqa: A002 - the option's name
    strict: bool = False,
    quick: bool = False,
    shard: str = "",
    suite: str = "",
    junit: str = "",
    retries: str = "0",
    at_once: str = "",
    keep: bool = False,
    long: bool = False,
    settings: Given = NOTHING_GIVEN,
) -> None:
    """Run lint and the fast tests; --all runs every suite.

    As root, missing tools are installed first. With settings, the package that they make is validated, installed,
    deployed and booted; --quick, --suite and --shard select from these tests.
    """
    names, choice = _choose_tests(
        settings=settings,
        suite=suite,
        shard=shard,
        junit=junit,
        retries=retries,
        at_once=at_once,
        keep=keep,
        long=long,
        quick=quick,
        all=all,
        strict=strict,
    )
    if choice.is_flavour and (wanted := read_settings(Workspace(), settings).consul.version):
        other = f"./inv test.own {choice.settings} runs that one, and {VARIABLE} chooses a release here"
        is_same = f"{VERSION}.".startswith(f"{wanted}.")
        say(f"== these tests run Consul {VERSION}" + ("" if is_same else f", not {wanted} of consul.version; {other}"))
    _test(*names, choice=choice, args=choice.args, settings=settings)


def _choose_tests(*, settings: Given = NOTHING_GIVEN, **options: Any) -> tuple[tuple[str, ...], Choice]:
    """Return the suites that the options name, and how they are run; raise BuildError if one is wrong."""
    is_flavour = settings != NOTHING_GIVEN
    mistakes = Mistakes()
    with mistakes.collected():
        chosen = choices.choose(suites.EVERYTHING, is_flavour=is_flavour, settings=_as_typed(settings), **options)
    if is_flavour:
        with mistakes.collected():
            read_settings(Workspace(), settings)
    mistakes.refuse()
    return chosen


def _as_typed(settings: Given) -> str:
    """Return the options that give the settings, quoted for a shell."""
    version = (settings.version,) if settings.version else ()
    options = {"--settings": settings.files, "--set": settings.pairs, "--version": version}
    return shlex.join(word for option, values in options.items() for value in values for word in (option, value))


# What checks a task's options before the packages that the task needs are installed.
CHECKS: Mapping[str, Callable[..., object]] = {"test": _choose_tests}


def run_unit_tests(*, long: bool = False, strict: bool = False, args: str = "") -> None:
    """Run the unit tests of the builder and of the host's programs."""
    _test_suite("unit", long=long, strict=strict, args=args)


def run_package_tests(*, long: bool = False, strict: bool = False, args: str = "") -> None:
    """Test that the packages are valid, reproducible and the same from both backends."""
    _test_suite("package", long=long, strict=strict, args=args)


def run_smoke_tests(*, keep: bool = False, strict: bool = False, args: str = "") -> None:
    """Install, use, upgrade and remove the deb and the rpm in systemd containers, and deploy once."""
    _test_suite("smoke", keep=keep, long=False, strict=strict, args=args)


def run_install_tests(
    *, distro: str = "", story: str = "", keep: bool = False, long: bool = False, strict: bool = False, args: str = ""
) -> None:
    """Test install, upgrade and removal in systemd containers."""
    chosen = suites.scenario_options(Workspace(), distro=distro, word=story)
    _test_suite("install", keep=keep, long=long, strict=strict, args=f"{chosen} {args}")


def run_attack_tests(*, keep: bool = False, long: bool = False, strict: bool = False, args: str = "") -> None:
    """Attack a host from its containers, from local users and from the network."""
    _test_suite("attack", keep=keep, long=long, strict=strict, args=args)


def run_client_tests(*, keep: bool = False, long: bool = False, strict: bool = False, args: str = "") -> None:
    """Compare real clients, such as Vault and Traefik, with the package and with plain Consul."""
    _test_suite("clients", keep=keep, long=long, strict=strict, args=args)


def run_repository_tests(*, keep: bool = False, long: bool = False, strict: bool = False, args: str = "") -> None:
    """Test the repository with apt, dnf and a browser."""
    _test_suite("repository", keep=keep, long=long, strict=strict, args=args)


def run_deploy_tests(*, keep: bool = False, long: bool = False, strict: bool = False, args: str = "") -> None:
    """Test the deploy over ssh to a server and two clients."""
    _test_suite("deploy", keep=keep, long=long, strict=strict, args=args)


def run_vm_tests(*, keep: bool = False, long: bool = False, strict: bool = False, args: str = "") -> None:
    """Test the packages on virtual machines."""
    _test_suite("vm", keep=keep, long=long, strict=strict, args=args)


def run_image_tests(*, long: bool = False, strict: bool = False, args: str = "") -> None:
    """Test disk images: content, reproducibility, boot."""
    _test_suite("image", long=long, strict=strict, args=args)


def run_consul_tests(*, consul: str = "") -> None:
    """Test one version of Consul: the drills of `cdh test`, and the tests of its undocumented details.

    docs/concepts/consul-internals.md names those tests. A version that cannot be downloaded is refused.
    """
    work = Workspace()
    tests, release = runner.named_tests(work), runner.get_release(consul or VERSION)
    if release != VERSION:
        runner.run_again_with(work, release)
        return
    # The drills need the tools of the install suite.
    _prepare_tests(work, {*tests, "install"}, with_slow=True, settings=NOTHING_GIVEN)
    consul_binary()
    runner.run_tests(work, tests)


def _test_suite(name: str, *, long: bool, strict: bool, args: str, keep: bool = False) -> None:
    _test(name, choice=Choice(is_long=long, is_kept=keep, is_strict=strict), args={name: args})


def _test(
    *names: str,
    choice: Choice | None = None,
    args: Mapping[str, str] | None = None,
    settings: Given = NOTHING_GIVEN,
) -> list[SuiteResult]:
    work, chosen = Workspace(), choice or Choice()
    if chosen.is_flavour and (unaffected := [name for name in names if name in OF_SOURCES]):
        say(f"== {chosen.settings}: has no effect on {', '.join(unaffected)}")
    _prepare_tests(work, names, with_slow=not chosen.is_default, settings=settings)
    steps = {
        "lint": lambda: linters.lint(work, without=suites.lacking("lint")),
        "verify": lambda: _verify_step(settings),
    }
    return suites.run_suites(names, steps=steps, choice=chosen, args=args)


def _prepare_tests(work: Workspace, names: Collection[str], *, with_slow: bool, settings: Given) -> None:
    """Install the tools of these suites as far as possible, and build the packages if one of them takes any."""
    for error in suites.install_tools(names, with_slow=with_slow, meanwhile=partial(_make_base_images, names)).errors:
        say(f"warning: {error}")
    if any(suites.SUITES[name].takes_packages for name in names if name in suites.SUITES):
        with _pinned_validator():
            build_into(suites.tested(work), *ALL, settings=settings)


@contextlib.contextmanager
def _pinned_validator() -> Iterator[None]:
    """Let a build validate with the Consul of the tests, also where the machine has one of its own."""
    is_named = bool(os.environ.get(VARIABLE))
    os.environ[VARIABLE] = VERSION
    try:
        yield
    finally:
        if not is_named:
            del os.environ[VARIABLE]


def _make_base_images(names: Collection[str]) -> None:
    """Make the images of the smoke tests if they are to run, and the cache is empty."""
    if "smoke" in names and not (consul_folder() / "consul").exists() and set(suites.lacking("smoke")) <= {"consul"}:
        make_tars()


def _verify_step(settings: Given) -> dict[str, str]:
    try:
        with _pinned_validator():
            verify(settings=settings, strict=not suites.lacking("verify"))
    except BuildError as error:
        say(str(error))
        return {"verify": str(error)}
    return {"verify": ""}


def repeat_test(name: str, *, times: str = "20", load: str = "0", long: bool = False) -> None:
    """Run one test many times under CPU load, and report how often it passed."""
    work = Workspace()
    wanted = repeat.wanted(work, name, times=times, load=load, is_long=long)
    suites.prepare(work, (wanted.suite,))
    if suites.SUITES[wanted.suite].takes_packages:
        with _pinned_validator():
            build_into(suites.tested(work), *ALL)
    repeat.repeat(work, wanted)


def show_cache(*, prune: bool = False) -> None:
    """Show what the cache contains, how large and how old it is; with --prune, remove what is outdated."""
    cache.show(Workspace(), prune=prune)


def setup_system() -> None:
    """Install the tools that the tests need: system packages, fpm, Consul."""
    suites.prepare(Workspace(), ("verify", *suites.ALL))
