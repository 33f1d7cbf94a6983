"""`secret_owners`: its mistakes, and its way from cdh.toml to the deploy."""

import pytest

from consul_docker_host.core.errors import BuildError
from pyinfra_deploy.inventory import index
from pyinfra_deploy.inventory.data import with_defaults
from pyinfra_deploy.inventory.instructions import KEY, Instructions
from pyinfra_deploy.inventory.project import read_project
from pyinfra_deploy.steps.application_secrets import owners_of
from tests.unit.package.test_application_variables import BLOG, shipped
from tests.unit.package.test_applications import SHOP, project, refusal

OWNERS = 'secret_owners = { "/etc/shop/tls.key" = 1000, "/etc/shop/db" = "70" }\n'
READ = {"/etc/shop/tls.key": 1000, "/etc/shop/db": 70}


@pytest.mark.parametrize(("built", "owners"), [(OWNERS, READ), ("", {})])
def test_the_deploy_follows_a_local_package_and_else_the_project(tmp_path, monkeypatch, built, owners):
    text = shipped(*project(tmp_path, text=SHOP + built))["index.json"]
    monkeypatch.setattr(index, "local_packages", lambda *_: [tmp_path])
    monkeypatch.setattr(index, "package_files", lambda *_: {index.INDEX: text})
    project(tmp_path, text=SHOP + 'secret_owners = { "/etc/later" = 5 }\n')
    data = with_defaults({KEY: Instructions(project=read_project(tmp_path))})
    assert owners_of(data) == owners
    assert owners_of(data | {"cdh_repository_url": "https://packages.example"}) == {"/etc/later": 5}


@pytest.mark.parametrize(
    ("entry", "reason"),
    [
        *((f'"/etc/tls.key" = {each}', "not a numeric user ID") for each in ('"www"', '"1:1"', -1, 2**31, 1.5, "true")),
        ('"key" = 1', "not the absolute path"),
        ('"/etc/../key" = 1', "not the absolute path"),
        ('"/etc/consul-docker-host/applications/shop.env" = 1', "must belong to root"),
    ],
)
def test_the_build_and_the_deploy_refuse_a_wrong_entry(tmp_path, entry, reason):
    said = refusal(tmp_path, text=f"{SHOP}secret_owners = {{ {entry} }}\n")
    assert "cdh.toml:5: applications.1.secret_owners" in said
    assert reason in said
    with pytest.raises(BuildError, match=reason):
        read_project(tmp_path)


def test_a_file_has_one_owner(tmp_path):
    said = refusal(tmp_path, text=SHOP + OWNERS + BLOG + OWNERS.replace("1000", "33"))
    assert "cdh.toml:9: applications.2.secret_owners: application 1 gives /etc/shop/tls.key to user 1000" in said
    assert "/etc/shop/db" not in said
