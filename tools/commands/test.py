"""The tasks that test and lint."""

import contextlib
import os
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import partial

from consul_docker_host.commands.build import ALL, build_into, verify
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import say
from consul_docker_host.core.workspace import Workspace
lazy from consul_docker_host.testbed.consul_binary import VARIABLE, VERSION, consul_binary, consul_folder
lazy from consul_docker_host.testbed.smoke import make_tars
lazy from tools import lint as linters
lazy from tools.runner import consul as runner
lazy from tools.runner import suites
lazy from tools.runner.choices import DEFAULT, DEFAULT_ARGS, Choice, check_shard, chosen_suites


def lint() -> None:
    """Check style, types and imports, with ruff, mypy, import-linter, shellcheck and shfmt."""
    _test(("lint",), Choice(), {})


def run_all_tests(
    *,
    all: bool = False,  # noqa: A002 - the option's name
    strict: bool = False,
    shard: str = "",
    suite: str = "",
    keep: bool = False,
    long: bool = False,
) -> None:
    """Run lint and the fast tests; --all runs every suite.

    As root, missing tools are installed first.
    """
    check_shard(shard)
    is_default = not (all or suite or shard or long)
    names = DEFAULT if is_default else chosen_suites(suite, suites.EVERYTHING)
    # Whoever looks at a failed machine reads what the suite prints at that moment.
    at_once = 1 if keep or long or shard else 2
    choice = Choice(shard=shard, is_kept=keep, is_long=long, is_default=is_default, is_strict=strict, at_once=at_once)
    _test(names, choice, DEFAULT_ARGS if is_default else {})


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

    docs/dev/consul-internals.md names those tests. A version that cannot be downloaded is refused.
    """
    work = Workspace()
    tests, release = runner.named_tests(work), runner.get_release(consul or VERSION)
    if release != VERSION:
        runner.run_again_with(work, release)
        return
    # The drills need the tools of the install suite.
    _prepare_tests(work, {*tests, "install"}, with_slow=True)
    consul_binary()
    runner.run_tests(work, tests)


def _test_suite(name: str, *, long: bool, strict: bool, args: str, keep: bool = False) -> None:
    _test((name,), Choice(is_long=long, is_kept=keep, is_strict=strict), {name: args})


def _test(names: Sequence[str], choice: Choice, args: Mapping[str, str]) -> None:
    work = Workspace()
    _prepare_tests(work, names, with_slow=not choice.is_default)
    steps = {"lint": lambda: linters.lint(work, without=suites.lacking("lint")), "verify": _verify_step}
    suites.run_suites(names, steps=steps, choice=choice, args=args)


def _prepare_tests(work: Workspace, names: Collection[str], *, with_slow: bool) -> None:
    """Install the tools of these suites as far as possible, and build the packages if one of them takes any."""
    for error in suites.install_tools(names, with_slow=with_slow, meanwhile=partial(_make_base_images, names)).errors:
        say(f"warning: {error}")
    if any(suites.SUITES[name].takes_packages for name in names if name in suites.SUITES):
        with _pinned_validator():
            build_into(suites.tested(work), *ALL)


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


def _verify_step() -> dict[str, str]:
    try:
        with _pinned_validator():
            verify(strict=not suites.lacking("verify"))
    except BuildError as error:
        say(str(error))
        return {"verify": str(error)}
    return {"verify": ""}


def setup_system() -> None:
    """Install the tools that the tests need: system packages, fpm, Consul."""
    suites.install_tools(("verify", *suites.ALL)).refuse()
