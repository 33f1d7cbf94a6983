"""A build refuses a default service name that two applications share."""

import re

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.package.applications import render_applications
from tests.unit.package.test_application_data import project

BLOG = '[[applications]]\nname = "blog"\ndirectory = "blog"\n'
DB = "image: 'postgres:17', ports: ['5432']"


def build(folder, shop, blog=DB, more=""):
    files = {"../blog/compose.yaml": f"services:\n  db: {{{blog}}}\n", "db.env": "SERVICE_NAME=orders\n"}
    return render_applications(*project(folder, f"services:\n  db: {{{shop}}}\n", files, BLOG + more))


def test_two_databases_of_one_image_are_refused_until_they_have_the_advised_names(tmp_path):
    with pytest.raises(BuildError) as caught:
        build(tmp_path, DB)
    text = str(caught.value)
    assert text.startswith("shop/compose.yaml:2: db of shop gets the default service name postgres, which db of blog")
    labels = re.findall(r"give it the label (\S+),", text)
    assert labels == ["SERVICE_NAME=shop-db", "SERVICE_NAME=blog-db"]
    assert build(tmp_path, *(f"{DB}, labels: [{label}]" for label in labels))


@pytest.mark.parametrize(
    ("shop", "blog", "more", "name"),
    [
        ("image: '${REGISTRY}/a/postgres:${TAG}', ports: ['5433:5432']", DB, "", "postgres"),
        ("image: 'postgres@sha256:ab', ports: [{target: 5432}]", DB, "", "postgres"),
        ("image: 'postgres:17', network_mode: host", DB, "", "postgres"),
        ("image: 'a:1', ports: ['80'], labels: {SERVICE_NAME: Postgres}", DB, "", "postgres"),
        ("image: 'a:1', ports: ['80', '81']", "image: 'a:2', ports: ['81-82']", "", "a-81"),
        ("image: 'a:1'", "image: 'a:1'", "[registrator]\ninternal = true", "a"),
        ("image: 'a:1', ports: ['80']", DB, '[registrator]\noptions = ["-name-from=service"]', "db"),
        (DB, DB, '[docker]\napplications = ["shop"]', "postgres"),
    ],
)
def test_the_registrars_rule_decides_which_names_are_shared(tmp_path, shop, blog, more, name):
    with pytest.raises(BuildError, match=f"db of blog gets the default service name {name}, which db of shop"):
        build(tmp_path, shop, blog, more)


@pytest.mark.parametrize(
    ("shop", "blog", "more"),
    [
        ("image: 'postgres:17'", DB, ""),
        ("image: 'postgres:17', ports: ['127.0.0.1:5432:5432']", DB, ""),
        ("image: 'postgres:17', ports: ['5432', '9187']", DB, ""),
        (f"{DB}, labels: {{SERVICE_IGNORE: 1}}", DB, ""),
        (f"{DB}, environment: [SERVICE_5432_NAME=orders]", DB, ""),
        (f"{DB}, environment: [SERVICE_NAME]", DB, ""),
        (f"{DB}, env_file: db.env", DB, ""),
        (f"{DB}, labels: [SERVICE_NAME=db]", f"{DB}, labels: [SERVICE_NAME=db]", ""),
        ("image: $IMAGE, ports: ['80']", "image: $IMAGE, ports: ['80']", ""),
        (DB, DB, '[registrator]\noptions = ["-name-from=project-service"]'),
        (DB, DB, '[registrator]\noptions = ["-explicit"]'),
        (DB, DB, "[registrator]\nenabled = false"),
    ],
)
def test_names_that_differ_or_were_chosen_or_are_not_published_are_accepted(tmp_path, shop, blog, more):
    assert build(tmp_path, shop, blog, more)


@pytest.mark.parametrize(
    ("shop", "name"),
    [
        (f"{DB}, labels: [SERVICE_NAME=shop.v2]", "shop.v2"),
        (f"{DB}, environment: {{SERVICE_5432_NAME: {'a' * 64}}}", "a" * 64),
        ("image: 'socket.io:4', ports: ['80']", "socket.io"),
    ],
)
def test_a_name_that_dns_cannot_find_is_refused_until_it_is_the_advised_one(tmp_path, shop, name):
    with pytest.raises(
        BuildError, match=f"compose.yaml:2: db of shop gets the service name {name}, which DNS"
    ) as caught:
        build(tmp_path, shop, "image: 'a:1'")
    (label,) = re.findall(r"give it the label (\S+),", str(caught.value))
    assert build(tmp_path, f"{DB}, labels: [{label}]", "image: 'a:1'")
