"""Templates: no value can break out of the file it lands in, and a mistake in a template is told with its place.

Arbitrary text is given to every free-text setting, one at a time. Either the model refuses it, or every rendered file
is read back by its own parser and holds that very value and nothing else.
"""

import dataclasses
import functools
import re
import tomllib
import typing
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from debian.deb822 import Deb822
from hypothesis import HealthCheck, example, given
from hypothesis import settings as examples
from hypothesis import strategies as st
from pydantic import BaseModel, ValidationError

from consul_docker_host.backends.nfpm import build_with_nfpm
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.package import control
from consul_docker_host.package.description import PackageDescription, collect_payload, collect_program, load_package
from consul_docker_host.package.plan import Plan
from consul_docker_host.package.plans import render_tree
from consul_docker_host.package.templates import (
    render_own_template,
    render_template,
    template_environment,
    template_variables,
)
from consul_docker_host.settings import metadata
from consul_docker_host.settings.host_keys import read_host_keys
from consul_docker_host.settings.load import broken_rules, load_settings
from consul_docker_host.settings.model import Settings
from consul_docker_host.settings.sources import merge
from consul_docker_host.snippets import cloudinit
from consul_docker_host.verify import validate_tree
from consul_docker_host.verify.parsers import Verdict
from tests.support.programs.cloud_init import read_apt_source, read_yaml
from tests.unit.kit import ARCHIVE_KEY, DEFAULTS, RICH
from tests.unit.rendered_values import host_answers, values_of

# A test shares its folders between examples: each renders the tree anew.
SHARED = [HealthCheck.function_scoped_fixture, HealthCheck.too_slow]
Key = tuple[str | int, ...]
Drawn = tuple[Key, str]
# What ends a value, starts another or is expanded in one of the languages that are written.
HOSTILE = [
    "'",
    '"',
    "\\",
    "\n",
    "\r",
    "$",
    "$(id)",
    "`id`",
    "%",
    "%%",
    "%(id)",
    "%n",
    "#",
    " #",
    ";",
    "=",
    ",",
    "|",
    "&",
]
HOSTILE += ["{{ x }}", "{% x %}", "}", "]", "[Service]", "<", "@", " ", "\t", "\x00", "\x1b", "\x7f", "\x85", "\u2028"]
HOSTILE += ["\ufeff", "é", "漢", "\U0001f600", "--", "-", ":", "/", "../", "*", "~", "!", "\n.\n", "\nDepends: x"]
HOSTILE += ["\nserver=/#/192.0.2.1", "\n[Service]\nUser=x", '",\n"x": "', "\nX=1"]
TABLES = merge(tomllib.loads(DEFAULTS.read_text()), tomllib.loads(RICH.read_text()))


def free_texts(value: object, annotation: Any, key: Key = ()) -> Iterator[Key]:
    """Yield the place of every text in the rich settings that is not one of a closed list of words."""
    if isinstance(value, str):
        if typing.get_origin(annotation) is not typing.Literal:
            yield key
    elif isinstance(value, dict):
        model = annotation if isinstance(annotation, type) and issubclass(annotation, BaseModel) else None
        fields = model.model_fields if model else {}
        for name, inner in value.items():
            yield from free_texts(inner, fields[name].annotation if name in fields else None, (*key, name))
    elif isinstance(value, list):
        for index, inner in enumerate(value):
            yield from free_texts(inner, next(iter(typing.get_args(annotation)), None), (*key, index))


# With guard, environment and Registrator on, so that their files are there as well.
EVERYTHING = merge(TABLES, {name: {"enabled": True} for name in ("guard", "environment", "registrator")})
KEYS = tuple(free_texts(TABLES, Settings))


def changed(tables: dict[str, Any], key: Key, text: str) -> dict[str, Any]:
    """Return the tables with one text replaced."""
    first, *rest = key
    copied: Any = tables.copy()
    copied[first] = changed(copied[first], tuple(rest), text) if rest else text
    return typing.cast("dict[str, Any]", copied)


def value_at(tables: Any, key: Key) -> str:
    for part in key:
        tables = tables[part]
    return str(tables)


@st.composite
def hostile_values(draw: st.DrawFn) -> Drawn:
    """Draw a setting and a text for it: its own value with hostile text put in, or any text at all."""
    key = draw(st.sampled_from(KEYS))
    own = value_at(TABLES, key)
    if draw(st.integers(0, 9)) == 0:
        return key, draw(st.text(max_size=40))
    pieces = draw(st.lists(st.one_of(st.sampled_from(HOSTILE), st.characters(), st.just(own)), min_size=1, max_size=3))
    # Most holes are at an end: a check of the beginning alone, a space or line feed behind.
    place = draw(st.one_of(st.just(0), st.just(len(own)), st.integers(0, len(own))))
    return key, own[:place] + "".join(pieces) + own[place:]


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Workspace]:
    """Return a workspace for rendering: the checkout's own files, a build folder of its own."""
    work = Workspace(root=tmp_path_factory.mktemp("site"))
    for name in ("files", "host_program", "packaging", "CHANGELOG.md"):
        (work.root / name).symlink_to(DEFAULTS.parents[1] / name)
    (work.root / "archive.asc").write_text(ARCHIVE_KEY)
    with pytest.MonkeyPatch.context() as patch:
        # Compiled once for all examples: a build renders once and has no use for it.
        patch.setattr("consul_docker_host.package.plans.template_environment", functools.cache(template_environment))
        yield work


PACKAGE: PackageDescription = load_package(DEFAULTS.parent / "packages" / "consul-docker-host.toml")


def accepted(tables: dict[str, Any]) -> Settings | None:
    try:
        settings = Settings.model_validate(tables)
    except ValidationError:
        return None
    return None if any(broken_rules(settings)) else settings


def rendered(settings: Settings, work: Workspace) -> Plan | None:
    """Render the settings; None where the archive's key, a file of the building machine, cannot be had."""
    if not (work.root / settings.repository.key_file).is_file():
        return None
    return render_tree(settings, PACKAGE, collect_payload(PACKAGE, work.files) + collect_program(work.program), work)


@functools.cache
def usual_tree(work):
    """Return the files of the settings as they are, and their values."""
    settings = Settings.model_validate(EVERYTHING)
    plan = rendered(settings, work)
    return frozenset(plan.entries), values_of(plan, settings)


# The keys that accept several spellings of a value, and the one that the files get.
SPELLINGS = {
    ("package", "version"): metadata.version,
    ("package", "maintainer"): lambda text: " <".join(part.strip() for part in text.rsplit("<", 1)),
    ("link", "address"): lambda text: text.removesuffix("/32"),
    ("consul", "version"): lambda text: text.strip().strip("v.x"),
    ("consul", "datacenter"): str.lower,
    ("consul", "domain"): lambda text: text.lower().strip("."),
    ("consul", "alt_domain"): lambda text: text.lower().strip("."),
    ("dns", "upstreams"): lambda text: re.sub(r"^([0-9.]+)[:#]0*", r"\1#", text),
    ("repository", "url"): lambda text: text.partition("#")[0],
    ("cloud_init", "consul_mirror"): lambda text: text.partition("#")[0],
    ("cloud_init", "package_url"): lambda text: re.split(r"[#?]", text.strip())[0],
    ("cloud_init", "consul_key_fingerprint"): lambda text: text.replace(" ", "").upper(),
}


def test_every_kind_of_free_text_is_tried() -> None:
    places = {".".join(str(part) for part in key) for key in KEYS}
    assert {"package.maintainer", "link.interface", "consul.retry_join.2", "services.0.checks.1.args.1"} <= places
    assert {"services.0.meta.note", "services.0.tags.0", "registrator.options.0", "repository.url"} <= places
    assert "consul.role" not in places


@pytest.mark.slow
@given(hostile_values())
@example((("services", 0, "tags", 0), "$(id)\"'`%n{{ x }}\\"))
@example((("package", "maintainer"), "A; `b` = {{ c }} <a@b>"))
@example((("consul", "domain"), "Asite.example."))
@example((("consul", "version"), "\n1.22"))
@example((("consul", "datacenter"), "EU-9"))
@example((("dns", "upstreams", 0), "127.0.0.1\nX=1"))
@example((("consul", "retry_join", 0), "provider=aws tag_key=x\nX=1"))
@example((("services", 1, "checks", 0, "http"), "http://a/\x80\ufffe"))
@examples(suppress_health_check=SHARED)
def test_a_value_is_refused_or_stands_unharmed_in_every_file(site: Workspace, drawn: Drawn) -> None:
    key, text = drawn
    usual, usual_values = usual_tree(site)
    settings = accepted(changed(EVERYTHING, key, text))
    if settings is None or (plan := rendered(settings, site)) is None:
        return
    text = SPELLINGS.get(key[:2], str)(text)
    assert value_at(settings.model_dump(mode="json"), key) == text, "the model takes a value as it is, or refuses it"
    found = values_of(plan, settings)
    # An empty value is left out. The MAC address and a pattern are derived from the address.
    assert found.keys() == usual_values.keys() or not text
    altered = [value for place, value in found.items() if value != usual_values.get(place) and text not in value]
    assert not altered or key == ("link", "address")
    assert_control_says(plan, settings)
    # The files that the value has changed are enough.
    touched = tuple(entry for entry in plan.entries if entry not in usual)
    assert_snippets_say(dataclasses.replace(plan, entries=touched))


def assert_control_says(plan: Plan, settings: Settings) -> None:
    """Demand the control file's own fields and no other."""
    fields = Deb822(control.control_text(plan))
    assert list(fields) == [
        *("Package", "Version", "Section", "Priority", "Architecture", "Maintainer", "Installed-Size"),
        *("Depends", "Recommends", "Suggests", "Homepage", "Description"),
    ]
    package = settings.package
    assert (fields["Version"], fields["Maintainer"]) == (package.version, package.maintainer)
    assert fields["Homepage"] == package.homepage


def assert_snippets_say(plan: Plan) -> None:
    """Demand the tree's own files of the cloud-init snippets, and nothing that a value has added."""
    inline = read_yaml(cloudinit.inline_snippet(plan, ROOT / "packaging" / "cloud-init"))
    assert set(inline) == {"merge_how", "package_update", "packages", "write_files", "runcmd"}
    expected = {
        cloudinit.host_path(e.path): (plan.tree / e.path).read_text() for e in plan.entries if "/share/" not in e.path
    }
    assert {file["path"]: file["content"] for file in inline["write_files"]} == expected
    own = read_yaml(cloudinit.repository_snippet(plan))
    steps = {"runcmd"} if plan.install_programs else {"package_update", "packages"}
    assert set(own) == {"merge_how", "bootcmd", "write_files", *steps}
    assert own["write_files"][0]["content"] == plan.repository.key
    source = Deb822(read_apt_source(own)["content"])
    assert list(source) == ["Types", "URIs", "Suites", "Components", "Include", "Signed-By"]
    assert source["URIs"] == plan.repository.url.rstrip("/") + "/apt"


@pytest.mark.slow
@given(hostile_values())
@examples(suppress_health_check=SHARED, max_examples=60)
def test_the_host_reads_back_what_the_builder_wrote(site: Workspace, drawn: Drawn) -> None:
    """etc/default shows the built-in values in comments: uncommented, the host's own parser takes every one."""
    settings = accepted(changed(TABLES, *drawn))
    if settings is not None and (plan := rendered(settings, site)) is not None:
        expected = {key.name: key.built_in(settings) for key in read_host_keys()}
        assert host_answers(plan.tree, settings) == expected


JUDGED: list[Drawn] = [
    (("services", 0, "tags", 0), "%n %% $HOME ${x} \\n ; # \" '"),
    (("services", 0, "checks", 1, "args", 0), '"; rm -rf / #'),
    (("link", "interface"), "a.b_c-d"),
    (("link", "interface"), "A"),
    (("consul", "domain"), "a.b-c.example"),
    (("package", "maintainer"), "A; (b) = {{ c }} | & é <a+b@c-d.e>"),
]


@pytest.mark.needs("systemd", "dnsmasq-base")
@pytest.mark.parametrize(("key", "text"), JUDGED)
def test_the_real_parsers_accept_odd_values_as_well(site: Workspace, key: Key, text: str) -> None:
    plan = rendered(Settings.model_validate(changed(TABLES, key, text)), site)
    assert plan is not None
    verdicts = {answer.program: answer.verdict for answer in validate_tree(plan)}
    assert verdicts["systemd-analyze"] is Verdict.accepted
    assert verdicts["dnsmasq"] is Verdict.accepted


PACKAGED: list[dict[str, str]] = [
    {
        "maintainer": "A; (b) = {{ c }} | & é * ! <a+b@c-d.e>",
        "version": "1.0~rc1+a.b",
        "revision": "2.el9",
        "homepage": "https://a/~b_c",
    },
    {"maintainer": "漢 [x] ? ~ : / - <A.B_C@d>", "version": "10", "revision": "0", "homepage": "http://a:8080/"},
]


@pytest.mark.needs("rpm")
@pytest.mark.parametrize("package", PACKAGED)
def test_the_rpm_holds_the_values_as_they_are(site: Workspace, tmp_path: Path, package: dict[str, str]) -> None:
    plan = rendered(Settings.model_validate(merge(TABLES, {"package": package})), site)
    assert plan is not None
    build_with_nfpm(plan, "rpm", tmp_path / "x.rpm")
    query = "%{PACKAGER}|%{VERSION}|%{RELEASE}|%{URL}|%{CHANGELOGNAME}"
    answer = run(["rpm", "-qp", "--qf", query.replace("|", r"\n"), str(tmp_path / "x.rpm")]).stdout.splitlines()
    assert answer[:4] == [package["maintainer"], package["version"], package["revision"], package["homepage"]]
    assert answer[4] == f"{package['maintainer']} - {package['version']}-{package['revision']}"


@pytest.mark.parametrize(
    ("template", "told"),
    [
        ("one\n{{ link.nothing }}\n", "files/etc/x.j2:2: "),
        ("one\ntwo\n{{ nothing }}\n", "files/etc/x.j2:3: 'nothing' is undefined"),
        ("{% if %}\n", "files/etc/x.j2:1: "),
        ("\n\n{{ link.address | nosuchfilter }}\n", "files/etc/x.j2:3: "),
        ("\n{{ 1 // 0 }}\n", "files/etc/x.j2:2: "),
    ],
)
def test_a_mistake_in_a_template_is_reported_with_name_line_and_key(tmp_path: Path, template: str, told: str) -> None:
    (tmp_path / "etc").mkdir()
    (tmp_path / "etc" / "x.j2").write_text(template)
    with pytest.raises(BuildError) as caught:
        render_template(template_environment(tmp_path), "etc/x.j2", template_variables(load_settings(DEFAULTS)))
    assert str(caught.value).startswith(told)
    if "link.nothing" in template:
        assert "nothing" in str(caught.value)


def test_a_compiled_template_is_used_only_for_its_own_text(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Checkouts with different templates of one name share the cache."""
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    for checkout in ("one", "two", "one"):
        template = tmp_path / checkout / "name.j2"
        template.parent.mkdir(exist_ok=True)
        template.write_text(f"{checkout} {{{{ value }}}}\n")
        rendered = render_template(template_environment(template.parent), template.name, {"value": 1})
        assert rendered == f"{checkout} 1\n"
    assert len(list((tmp_path / "cache" / "consul-docker-host" / "templates").iterdir())) == 1


def test_templates_are_rendered_without_a_writable_cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "file").touch()
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "file"))
    (tmp_path / "name.j2").write_text("{{ value }}\n")
    assert render_template(template_environment(tmp_path), "name.j2", {"value": 1}) == "1\n"


@pytest.mark.parametrize(
    ("name", "told"),
    [
        ("consul.datacentre", "consul.datacentre is not a key; did you mean consul.datacenter?"),
        ("konsul.domain", "'konsul' is undefined; did you mean consul?"),
    ],
)
def test_a_mistyped_name_in_an_own_template_gets_a_suggestion(tmp_path, name, told):
    (tmp_path / "x.j2").write_text(f"{{{{ {name} }}}}\n")
    variables = template_variables(load_settings(DEFAULTS))
    with pytest.raises(BuildError) as caught:
        render_own_template(tmp_path, "x.j2", variables, shown="files", readable=["x.j2"])
    assert caught.value.message == f"files/x.j2:1: {told}"
