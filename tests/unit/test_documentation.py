"""The documentation against the code: each command, option, key, path and link in it is a real one."""

import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest
from invoke.exceptions import ParseError
from invoke.parser import Parser

import tasks
from consul_docker_host import api
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.settings.load import load_settings
from consul_docker_host.settings.mistakes import all_tables
from host_program.cli.commands import COMMANDS, INTERNAL
from pyinfra_deploy.inventory import data
from tests.support.documented import shell_blocks, steps
from tests.unit.kit import DEFAULTS, walk

WORK = Workspace()
PAGES = [ROOT / "README.md", *(path for path in walk(ROOT / "docs") if path.suffix == ".md")]
BLOCK = re.compile(r"^( *)```(\w*)\n(.*?)^\1```", re.MULTILINE | re.DOTALL)
INDENTED = re.compile(r"(?:^ {4,}\S.*\n)+", re.MULTILINE)
# A backtick behind a backslash is a character of the text.
SPAN = re.compile(r"(?<![`\\])`([^`]+)`(?!`)")
LINK = re.compile(r"\]\((?!https?:)([^)#]*)(?:#([^)]*))?\)|^\[[^\]]+\]: (?!https?:)(\S+)", re.MULTILINE)
# The parts of a line that a shell runs as commands of their own.
SEPARATORS = re.compile(r"&&|\|\||[;|]|\$\(|^\s*sudo |\)|^[A-Z_]+=\S+ (?=\S)")
# Variables of containers, of Consul, of other programs, and words that stand for something.
OTHER_VARIABLES = re.compile(
    r"DOCKER_(AUTH_)?CONFIG|REGISTRY_(USER|PASSWORD)|DEPLOY_(INVENTORY|SSH_KEY|SECRETS)|"
    r"REPOSITORY_(SITE|KEY|SSH_KEY)|"
    r"(SERVICE|CONSUL_HTTP|CONSUL_RPC|CONSUL_DOCKER_HOST|FPM|XDG|SOURCE|AWS|VERSION)_.*|KEY|DNS|HOME|BASE|CDH_SOURCE"
    "|(DB_)?PASSWORD|POSTGRES_USER|REPORT_TOKEN|SSH_ASKPASS|ANSIBLE_DEBUG|NO_PROXY|NAME|COMPOSE_.*"
    "|POSTGRES_PASSWORD|RFC2136_.*|UV_DEFAULT_INDEX|API_KEY|PASSWORD_MIN_LENGTH|DB_PASSWORD_FILE"
)
# Files that a host has from the installation or later, and not from the package.
MADE = re.compile(
    r"/etc/default/consul-docker-host|/etc/apt/.*|/usr/share/keyrings/.*|/etc/pki/.*|/var/lib/node_exporter/.*"
    r"|/(run|var/lib|var/cache)/consul-docker-host(/.*)?|/etc/consul-docker-host/secrets"
    r"|/etc/consul-docker-host/(cluster.*|left-TIME|restored)|/var/backups/consul-docker-host.*"
    r"|/var/lib/consul-docker-host-(applications/.*|releases|secrets|data-id)|/etc/consul-docker-host/applications/.*"
    r"|/var/lib/prometheus/.*|/usr/share/consul-docker-host/policies/NAME\.hcl"
    r"|/etc/systemd/system/consul\.service\.d/51-consul-docker-host-sandbox\.conf"
)
# What a build, a test run or a user makes in a checkout.
PRODUCTS = re.compile(
    r"files/(etc/acme.*|etc/systemd/system|usr/bin/shop-dump|README.md)|tests/golden/.*"
    r"|packaging/images/(mkosi|bootc)/packages.*"
)


def name_of(path: Path) -> str:
    return str(path.relative_to(ROOT))


pages = pytest.mark.parametrize("path", PAGES, ids=name_of)


def code_of(text: str) -> Iterator[str]:
    """Yield every line of code of a page, and every piece of code within its sentences."""
    for match in BLOCK.finditer(text):
        yield from match[3].replace("\\\n", " ").splitlines()
    rest = BLOCK.sub("", text)
    for indented in INDENTED.finditer(rest):
        yield from indented[0].replace("\\\n", " ").splitlines()
    # A span may go on in the next line.
    yield from (" ".join(match[1].split()) for match in SPAN.finditer(INDENTED.sub("", rest)))


def commands(path: Path, program: str) -> Iterator[list[str]]:
    """Yield the arguments of each call of a program in a page."""
    for line in code_of(path.read_text()):
        for part in SEPARATORS.split(re.split(r"\s#\s", line)[0]):
            if part.strip().split(" ")[0] == program:
                yield shlex.split(re.sub(r"\s*>+\s*\S+", "", part.strip()))[1:]


def test_the_readme_begins_with_the_two_commands() -> None:
    lines = (ROOT / "README.md").read_text().splitlines()
    begin = "\n".join(lines[:20])
    assert "./inv build " in begin
    assert "./inv test " in begin


def test_the_readme_has_only_commands_that_a_scenario_or_a_tested_guide_has() -> None:
    readme, guides = ROOT / "README.md", [ROOT / "docs/build/package.md", ROOT / "docs/examples/autoscaling.md"]
    tested = [*(step.block for step in steps(readme)), *(block for guide in guides for block in shell_blocks(guide))]
    shown = "".join(shell_blocks(readme)).splitlines()
    assert {"apt install consul-docker-host", "cdh image.ami", "invoke test"} <= set(shown)
    assert set(shown) <= set("".join(tested).splitlines())


def test_the_install_scenario_runs_every_block_of_getting_started() -> None:
    page = ROOT / "docs/getting-started.md"
    blocks, run = shell_blocks(page), {step.block for step in steps(page)}
    assert len(run) > 4
    # The package is built on another machine, and copied to both.
    assert [block for block in blocks if block not in run and not block.startswith("./inv build\nscp ")] == []


def test_the_tutorial_and_its_sequels_have_no_block_for_the_reader_alone_but_the_installation() -> None:
    guides = [
        ROOT / "docs" / name for name in ("tutorial.md", "examples/database.md", "deploy/secrets.md", "deploy/proxy.md")
    ]
    run = {step.block for guide in guides for step in steps(guide)}
    unrun = [block for guide in guides for block in shell_blocks(guide) if block not in run]
    assert ["uv tool install" in block for block in unrun] == [True]


@pages
@pytest.mark.parametrize("program", ["./inv", "cdh"])
def test_every_task_has_these_options(path: Path, program: str) -> None:
    parser = Parser(contexts=(api.tasks() if program == "cdh" else tasks.ns).to_contexts())
    for words in commands(path, program):
        if words and words[0] not in {"--list", "--help", "TASK"}:
            try:
                parser.parse_argv(words)
            except ParseError as error:
                pytest.fail(f"{program} {shlex.join(words)}: {error}")


@pages
def test_every_command_of_a_host_has_these_options(path: Path) -> None:
    if path.name == "commands.md":  # it has the usage itself, such as [--json | --brief]
        return
    for words in commands(path, "consul-docker-host"):
        shown = f"consul-docker-host {shlex.join(words)}"
        if not words or words[0] in {"--version", "COMMAND", "--help"}:
            continue
        command = COMMANDS.get(words[0]) or INTERNAL.get(words[0])
        assert command, shown
        accepted = {"--help", *(word.name for word in command.words), *command.hidden}
        takes_value = any(word.value for word in command.words)
        takes_value |= any(word in command.usage for word in ("KEY", "FILE", "CONTAINER", "NAME"))
        given = [word for word in words[1:] if not command.usage.startswith("COMMAND")]
        given = [word for word in given if re.match("-.", word) or not takes_value]
        assert not [word for word in given if word not in accepted], shown


def setting_names() -> set[str]:
    """Return every table and key of the settings, dotted."""
    tables = list(all_tables())
    return {".".join((*home, name)) for home, names in tables for name in names}


@pages
def test_every_setting_exists(path: Path) -> None:
    names = setting_names()
    tops = "|".join(sorted({name for name in names if "." not in name}))
    # Tasks such as image.ami begin as settings do.
    names |= set(tasks.ns.task_names)
    files = r"(?:service|hcl|json|conf|d|example|env|toml|yaml|md|target|deb|io|tar|token|snap)\b"
    dotted = re.compile(rf"(?<![\w./-])(?:{tops})\.(?!{files})[a-z_]+(?:\.[a-z_]+)*")
    if path.name == "commands.md":  # it has keys of JSON
        return
    # This form names an application, which no list of settings has.
    names.add("applications.shop.variables")
    for line in code_of(path.read_text()):
        assert not [word for word in dotted.findall(line) if word not in names], line


@pages
def test_every_file_of_settings_is_valid(path: Path, tmp_path: Path) -> None:
    for match in BLOCK.finditer(path.read_text()):
        if match[2] == "toml":
            own = tmp_path / "my.toml"
            own.write_text(match[3])
            load_settings(DEFAULTS, own)


@pages
def test_every_key_of_a_host_exists(path: Path) -> None:
    known = {key["name"] for key in data.KEYS}
    for line in code_of(path.read_text()):
        named = re.findall(r"(?<![\w$/.-])([A-Z][A-Z_]{2,})=", line) + re.findall(r"^([A-Z]+_[A-Z_]+)$", line)
        assert not [word for word in named if word not in known and not OTHER_VARIABLES.fullmatch(word)], line
        assert not [word for word in re.findall(r"\bcdh_[a-z_]+", line) if word not in data.DEFAULTS], line


@pages
def test_every_path_exists(path: Path) -> None:
    tops = "docs|files|host_program|locks|packaging|pyinfra_deploy|tests|tools"
    for line in code_of(path.read_text()):
        for word in re.findall(rf"(?<![\w./-])(?:{tops})/[\w./-]*\w", line):
            assert (ROOT / word).exists() or PRODUCTS.fullmatch(word), f"{line}: {word}"
        for word in re.findall(r"(?<![\w.:/-])/(?:etc|run|usr|var)/[\w./@-]*consul-docker-host[\w./-]*", line):
            in_library = word.removeprefix("/usr/lib/consul-docker-host/")
            shipped = ROOT / in_library if in_library.startswith("host_program") else WORK.files / word.lstrip("/")
            is_shipped = shipped.exists() or shipped.with_name(f"{shipped.name}.j2").exists()
            assert is_shipped or MADE.fullmatch(word.rstrip("/")), f"{line}: {word}"


def anchors(path: Path) -> set[str]:
    """Return the anchors of a page's headings as GitHub makes them."""
    text = BLOCK.sub("", path.read_text())
    heads = [re.sub(r"[`*]", "", head).strip().lower() for head in re.findall(r"^#+ (.*)$", text, re.MULTILINE)]
    return {re.sub(r"[^\w\- ]", "", head).replace(" ", "-") for head in heads}


@pytest.mark.parametrize("path", sorted({*PAGES, *ROOT.glob("*.md")}), ids=name_of)
def test_every_link_leads_somewhere(path: Path) -> None:
    text = BLOCK.sub("", path.read_text())
    for match in LINK.finditer(text):
        target = path.parent / (match[1] or match[3] or path.name)
        assert target.exists(), match[0]
        assert not match[2] or match[2] in anchors(target), match[0]
