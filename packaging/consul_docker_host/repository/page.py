"""Write the page at the repository's address: how to add the repository, its packages, how to verify them."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import jinja2

from consul_docker_host.core.versions import DEFAULT_CONSUL, version_key
from consul_docker_host.core.workspace import PROJECT, ROOT
from consul_docker_host.package.archive_sources import (
    APT_KEY,
    CHANNELS,
    KEY_NAME,
    PACKAGE,
    RPM_KEY,
    apt_source_path,
    yum_source_path,
)
from consul_docker_host.package.plan import RepositoryPlan
from consul_docker_host.repository.catalogue import Item, is_consul
from consul_docker_host.repository.signing import Key
from consul_docker_host.snippets.installer import PIN

TEMPLATE = ROOT / "packaging" / "repository" / "index.html.j2"
# A page with thousands of packages helps nobody; the indices list the older ones.
EARLIER = 100


@dataclass(frozen=True, kw_only=True)
class Row:
    """One package of one channel as the page shows it; ``path`` is relative to the page."""

    item: Item
    path: str
    package_format: str

    @property
    def size(self) -> str:
        """The size in words."""
        return f"{self.item.size / 1024:.1f} KiB"


def rows(items: Mapping[str, Sequence[Item]], channel: str) -> tuple[list[Row], list[Row]]:
    """Return a channel's newest packages, and the earlier ones; both newest first within a name."""
    newest: list[Row] = []
    earlier: list[Row] = []
    seen: set[tuple[str, str, str]] = set()
    shown = [
        Row(item=item, path=f"{base}/{item.path}", package_format=package_format)
        for package_format, kind, base in (("deb", "apt", "apt"), ("rpm", "rpm", f"rpm/{channel}"))
        for item in items[f"{kind}/{channel}"]
    ]
    shown.sort(key=lambda row: version_key(row.item.version), reverse=True)
    shown.sort(key=lambda row: (row.item.name, row.package_format))
    for row in shown:
        mark = (row.package_format, row.item.name, row.item.architecture)
        (earlier if mark in seen else newest).append(row)
        seen.add(mark)
    return newest, earlier


def page(plan: RepositoryPlan, items: Mapping[str, Sequence[Item]], keys: Sequence[Key]) -> str:
    """Return the page."""
    environment = jinja2.Environment(
        undefined=jinja2.StrictUndefined, autoescape=True, trim_blocks=True, lstrip_blocks=True
    )
    shown = {}
    for name in CHANNELS:
        newest, earlier = rows(items, name)
        shown[name] = newest, earlier[:EARLIER], len(earlier[EARLIER:])
    has_keyring = any(item.name == PACKAGE for each in items.values() for item in each)
    has_testing = any(items[f"{repository_type}/testing"] for repository_type in ("apt", "rpm"))
    return environment.from_string(TEMPLATE.read_text()).render(
        project=PROJECT,
        package=plan.package,
        url=plan.url.rstrip("/"),
        channels=shown,
        keys=keys,
        key_name=KEY_NAME,
        apt_key=APT_KEY,
        rpm_key=RPM_KEY,
        keyring=PACKAGE if has_keyring else "",
        has_testing=has_testing,
        has_consul=any(is_consul(item) for each in items.values() for item in each),
        apt_source_path=apt_source_path,
        yum_source_path=yum_source_path,
        has_applications=plan.has_applications,
        consul_version=plan.consul_version or DEFAULT_CONSUL,
        pin_script=PIN,
        valid_days=plan.valid_days,
    )
