"""The page as text: newest first, nothing of a package taken for markup."""

import re
from dataclasses import replace

from consul_docker_host.package.plan import RepositoryPlan
from consul_docker_host.repository import page
from consul_docker_host.repository.catalogue import Item
from consul_docker_host.repository.signing import Key

PLAN = RepositoryPlan(url="https://packages.site.example/", channel="stable", valid_days=0)
KEY = Key(fingerprint="F" * 40, user="a <b>", algorithm="1", bits=4096, expires=0, is_revoked=False)


def item(version: str, name: str = "consul-docker-host", architecture: str = "all") -> Item:
    path = f"pool/stable/c/{name}/{name}_{version}_{architecture}.deb"
    return Item(
        name=name,
        version=version,
        architecture=architecture,
        path=path,
        size=2048,
        sha256="ab" * 32,
        unsigned="",
        texts=(),
    )


def made(*items: Item, testing: tuple[Item, ...] = (), plan: RepositoryPlan = PLAN) -> str:
    held = {"apt/stable": items, "apt/testing": testing, "rpm/stable": (), "rpm/testing": ()}
    return page.page(plan, held, [KEY])


def test_the_newest_of_each_package_and_architecture_comes_first() -> None:
    items = [item("0.9"), item("0.10"), item("1.0", "other"), item("0.9", architecture="amd64")]
    newest, earlier = page.rows({"apt/stable": items, "rpm/stable": ()}, "stable")
    assert [(row.item.name, row.item.version) for row in newest] == [
        ("consul-docker-host", "0.10"),
        ("consul-docker-host", "0.9"),
        ("other", "1.0"),
    ]
    assert [row.path for row in earlier] == ["apt/pool/stable/c/consul-docker-host/consul-docker-host_0.9_all.deb"]


def test_a_page_of_thousands_shows_a_hundred_earlier_ones_and_says_so() -> None:
    text = made(*(item(f"1.{number}") for number in range(250)))
    assert text.count('<div class="row">') == 1 + page.EARLIER
    assert "Earlier versions (249)" in text
    assert "149 more are in the indices" in text


def test_the_version_of_consul_is_pinned_before_consul_is_installed() -> None:
    text = made()
    assert text.index("Consul 2.1") < text.index("site.example/pin-consul.sh | sudo sh") < text.index("install consul<")
    assert "Consul 1.22" in made(plan=replace(PLAN, consul_version="1.22"))


def test_the_page_is_one_file_that_loads_nothing() -> None:
    text = made(item("1.0"))
    assert text.count("<script>") == 1
    assert not re.search(r"""(src|srcset|@import|url\()\s*=?\s*["']?https?:""", text)
    assert not re.search(r"<link[^>]+https?:", text)


def test_text_of_packages_and_keys_is_text() -> None:
    text = made(item("1.0", "<script>alert(1)</script>"))
    assert "<script>alert" not in text
    assert "a &lt;b&gt;" in text


def test_the_address_is_the_settings_one_without_a_second_slash() -> None:
    text = made(item("1.0"))
    assert "https://packages.site.example/apt/stable/consul-docker-host.sources" in text
    assert "example//" not in text


def test_testing_is_told_of_where_it_holds_something() -> None:
    assert "apt/testing/" not in made(item("1.0"))
    assert "apt/testing/consul-docker-host-testing.sources" in made(item("1.0"), testing=(item("2.0"),))


def test_the_end_of_an_index_and_consul_are_told_of_where_they_are() -> None:
    assert "valid for" not in made(item("1.0"))
    limited = RepositoryPlan(url="https://x.example", channel="stable", valid_days=14)
    assert "valid for 14 days" in made(item("1.0"), plan=limited)
    assert "Neither this repository nor Debian" in made(item("1.0"))
    assert "This repository contains Consul, for this network only" in made(item("1.0"), item("1.22.7-1", "consul"))


def test_an_empty_repository_has_a_page() -> None:
    assert ">Packages<" in made()
