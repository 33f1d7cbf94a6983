"""The help text of each option, and the packages that single tasks need beyond those of a build.

An option means the same in every task, unless TASK.OPTION has a text of its own.
"""

import inspect
from collections.abc import Callable, Mapping
from pathlib import PurePath
from typing import Any

from invoke.parser.argument import Argument
from invoke.tasks import Task

from consul_docker_host.settings.sources import Given, project_file

HELP = {
    "all": "run every suite, virtual machines and images included",
    "strict": "fail if a test cannot run because this machine lacks a tool",
    "shard": "K/N: the K-th of N parts of each suite",
    "keep": "pause at a failed test with its machines running, and print how to enter and remove them",
    "backend": "auto, fpm or nfpm; auto uses fpm if it is installed",
    "settings": "TOML file that overrides the defaults and cdh.toml (-: standard input); the last of several wins",
    "effective": "print the values that a build would use, each with its source",
    "set": "KEY=VALUE: a single key of the settings, such as consul.datacenter=eu-1; may be repeated",
    "host": "KEY=VALUE: a setting of the host, such as RETRY_JOIN=10.0.0.1; may be repeated",
    "user_data": "file with your own cloud-config, to be merged with the snippet",
    "from_": "snippet to start from: repository, package, inline, standalone or standalone-dnf",
    "out": "directory for the artefacts (default: dist)",
    "distro": "run only on this distribution of packaging/testbed/distributions.toml",
    "test.own.distro": "distributions to test on, separated by commas (default: debian-13)",
    "test.own.junit": "directory for JUnit reports, one file for each distribution",
    "test.own.keep": "after a failure, print how to enter the host, and wait for Ctrl-C",
    "test.own.args": "additional arguments for pytest, for your own tests, in quotes",
    "test.own.consul": "Consul to test with: the program, HashiCorp's zip or a deb (default: that of consul.version)",
    "test.own.strict": "fail instead of testing another Consul than that of the settings, or no application",
    "drills": "also reboot the client, take the server away, rotate the secrets, and restore a backup",
    "test.consul.consul": "release such as 2.0.4, series such as 2.0, or latest (default: that of the other tests)",
    "upgrade_from": ".deb or .rpm from which the upgrade is tested; published: the newest deb of your repository",
    "tests": "your own pytest files or directories, separated by commas (default: the project's tests/)",
    "verify.strict": "fail if a validator is missing; as root, install all of them first",
    "pipeline": "github, gitlab, jenkins or none (default: what the project has, else by its remote)",
    "shell": "bash, zsh or fish (default: the one in $SHELL)",
    "story": "run only scenarios with this word in their name, such as upgrade",
    "long": "run more repetitions and more cases",
    "args": "additional arguments for pytest, in quotes",
    "channel": "stable or testing (default: testing for a version such as 1.4.0-rc1, else repository.channel)",
    "key": "file or directory with the secret key (default: your own gpg keyring)",
    "passphrase_file": "file with the passphrase of the secret key (default: gpg's agent asks for it)",
    "site": "directory of the web server, as rsync names it; fetched before the change, and uploaded after it",
    "repo.promote.version": "version to promote, such as 1.4.0",
    "repo.withdraw.version": "version to withdraw, such as 1.4.0",
    "with_consul": "include dist/consul/, for a repository that serves only your own network",
    "folder": "directory outside the project; created if missing",
    "add": "create a second key in the directory, for key rotation",
    "version": "version of the packages; git: that of the newest tag, such as v1.4.0",
    "release.version": "version to release, such as 1.4.0 (default: that of packaging/settings.toml)",
    "release.notes.version": "version or tag, which must be that of the checkout",
    "consul.version": "series or release of Consul, such as 2.0 or 2.0.3; by default the setting consul.version",
    "archive": "file or URL of consul_VERSION_linux_ARCH.zip, with SHA256SUMS and .sig next to it",
    "hashicorp_key": "file with HashiCorp's public key, from https://www.hashicorp.com/trust/security",
    "inventory": "pyinfra inventory; deploy.init writes one, and deploy.keys lists its keys",
    "deploy.init.inventory": "file to write",
    "servers": "Consul servers, separated by commas: 1, 3, 5 or 7",
    "clients": "other Docker hosts, separated by commas",
    "user": "user who logs in by ssh (default: root)",
    "limit": "only these hosts or groups, separated by commas",
    "expel": "nodes to remove, separated by commas; first cut them off the network, and take them out of the inventory",
    "deploy.rollback.to": "version to return to (default: the last one that served, or the one before a good deploy)",
    "deploy.rotate.force": "go on without members that are down or do not take the new secrets",
    "waves": "number or percentage of clients for each wave, separated by commas; then up to 50 at once",
    "allow": "accept the risk NAME:RISK, or all of an application or package NAME, or no-leader; may be repeated",
    "dry": "change nothing; print what would be done",
    "json": "print only the report, as JSON",
    "suite": "Debian suite: bookworm or trixie (default: trixie)",
    "test.suite": "only these suites, separated by commas, such as lint,unit",
    "architecture": "amd64 or arm64 (default: this machine's)",
    "image.architecture": "amd64 or arm64 (default: this machine's); any other than this machine's is emulated",
    "base": "existing cloud image (raw or qcow2) to install into, instead of a new system",
    "format": "qcow2 (default), raw or tar (only the root file system); experimental: vhd (Azure), gce (Google Cloud)",
    "image.with_": "consul=FILE: Consul's deb or binary; consul: HashiCorp's release (default with the boot test)",
    "files": "directory whose files are copied into the image, at the same paths; may be repeated",
    "script": "scripts that run as root in the image, after the packages and --files; repeated, or with commas",
    "preload": "container images from `docker save`, loaded at the first boot; separated by commas",
    "size": "size of the disk, such as 4G; the root file system grows to the real disk at the first boot",
    "mirror": "URLs, lines or files of sources.list to use instead of Debian's archive; separated by commas",
    "bios": "run the boot test by BIOS, not by UEFI; a disk for amd64 boots by both",
    "fresh": "rebuild the cached base even if it has no updates, and fail if the archive is unreachable",
    "cached": "keep the package versions of the cached base or of --base, and install no updates",
    "compress": "compress a qcow2 disk",
    "proof": "boot-test the image before it is accepted",
    "accel": "accelerator for the boot test: tcg, which works everywhere, or kvm",
    "image": "raw image from `image --format raw` (default: the only one in dist/images/)",
    "tags": "KEY=VALUE: tags of the AMI and its snapshot; repeated, or separated by commas",
    "kms_key": "ID, ARN or alias/NAME of the KMS key that encrypts the snapshot (default: as the account is set up)",
    "share_with": "IDs of AWS accounts that may launch the AMI; repeated, or separated by commas",
    "region": "AWS region (default: from the environment or the profile)",
    "name": "name of the AMI (default: from the image's name and content)",
    "old": "manifest of the older image",
    "new": "manifest of the newer image",
    "upgrade": "use the newest versions that pyproject.toml allows (default: keep what is locked)",
    "registrator": "also measure this Registrator binary",
    "bench.scale.hosts": "number of clients in the larger cluster, from 11 to 240",
    "rounds": "number of rounds; the medians are compared",
}

# The options that stand for a command's parameter ``settings``; of the first two there may be several.
SETTINGS = ("settings", "set", "version")
REPEATED = frozenset({"settings", "set", "host", "files", "script", "tags", "share_with", "allow"})
LETTERS = {"settings": "s"}

# The group of pyproject.toml that a task adds to .venv before it runs, by the name of the task or its collection. All
# other tasks need only the packages of a build.
GROUPS = {
    "bench": "test",
    "bench.record": "",
    "deploy": "deploy",
    "deploy.init": "",
    "deploy.keys": "",
    "docs": "docs",
    "image": "image",
    "image.ami": "aws",
    "image.confext": "",
    "image.ignition": "",
    "lint": "test",
    "lock": "lock",
    "release": "test",
    "release.addresses": "",
    "release.notes": "",
    "release.sbom": "image",
    "repo": "repo",
    "test": "test",
    "test.own": "",
    "verify": "verify",
}


def help_of(task: str, option: str) -> str:
    """Return the help of one option of a task."""
    return HELP.get(f"{task.removesuffix('.all')}.{option}") or HELP[option]


def options_of(function: Callable[..., object]) -> list[inspect.Parameter]:
    """Return a command's options as parameters; those in REPEATED have no default, as Invoke wants it."""
    options: list[inspect.Parameter] = []
    for parameter in inspect.signature(function).parameters.values():
        if isinstance(parameter.default, Given):
            defaults = {name: None if name in REPEATED else "" for name in SETTINGS}
            options += [parameter.replace(name=name, default=default) for name, default in defaults.items()]
        else:
            options.append(parameter)
    return [option.replace(kind=inspect.Parameter.POSITIONAL_OR_KEYWORD) for option in options]


def given_of(options: Mapping[str, Any]) -> Given:
    """Return what the options in SETTINGS say."""
    files, pairs = (repeated(options[name]) for name in ("settings", "set"))
    return Given(files=files, pairs=pairs, version=options["version"] or "", found=project_file())


def repeated(value: Any) -> tuple[str, ...]:
    """Return the values of an option that may be repeated; a caller in Python may give a single one, or paths."""
    return tuple(map(str, [value] if isinstance(value, str | PurePath) else value or ()))


def arguments_of(function: Callable[..., object], options: Mapping[str, Any]) -> dict[str, Any]:
    """Return the arguments for a command from the options that a user has typed."""
    if not any(isinstance(each.default, Given) for each in inspect.signature(function).parameters.values()):
        return dict(options)
    others = {name: value for name, value in options.items() if name not in SETTINGS}
    return {**others, "settings": given_of(options)}


class OptionTask(Task[Callable[..., None]]):
    """A task whose options have the same letter everywhere; Invoke's own choice differs from task to task."""

    def __init__(self, body: Callable[..., None], *, help: Mapping[str, str]) -> None:  # noqa: A002 - Invoke's name
        super().__init__(body, auto_shortflags=False, help=dict(help), iterable=REPEATED)

    def arg_opts(self, name: str, default: Any, taken_names: set[str]) -> dict[str, Any]:
        """Return Invoke's description of an option, with its letter."""
        described: dict[str, Any] = super().arg_opts(name, default, taken_names)
        if name in LETTERS:
            described["names"] = (*described["names"], LETTERS[name])
        return described

    def get_arguments(self, ignore_unknown_help: bool | None = None) -> list[Argument]:
        """Return Invoke's arguments; an option that may be repeated needs a value like any other."""
        arguments: list[Argument] = super().get_arguments(ignore_unknown_help)
        for argument in arguments:
            if argument.kind is list:
                argument.raw_value = None
        return arguments


def group_of(task: str) -> str:
    """Return the group that a task needs, empty if it needs only the packages of a build."""
    return GROUPS.get(task, GROUPS.get(task.partition(".")[0], ""))
