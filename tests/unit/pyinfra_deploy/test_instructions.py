"""A host's instructions are one value, and the keys of earlier releases still reach it."""

from importlib import import_module

import pytest

from consul_docker_host.fleet.executing.rollback import without_local_package
from pyinfra_deploy.instructions import KEY, Entry, Instructions, instructions_in, with_instructions

FLEET = "consul_docker_host.fleet"
# Each constant of release 0.7.0, with its instruction.
CONSTANTS = {
    "pyinfra_deploy.cluster.ENTRY": "entry",
    "pyinfra_deploy.consul.SETTING": "consul_version",
    "pyinfra_deploy.data.PROJECT": "project",
    "pyinfra_deploy.host.WITHOUT_PACKAGE": "without_package",
    "pyinfra_deploy.operations.UPLOADED": "uploaded",
    "pyinfra_deploy.operations.MAY_REMOVE": "may_remove",
    "pyinfra_deploy.operations.ONLY_APPLICATIONS": "only_applications",
    "pyinfra_deploy.rollback.WANTED": "release",
    "pyinfra_deploy.rollback.GOAL": "goal",
    "pyinfra_deploy.rollback.CHOOSES": "chooses",
    f"{FLEET}.ssh.session.NODE": "node",
    f"{FLEET}.observing.kept_package.KEPT_PACKAGE": "kept_package",
    f"{FLEET}.planning.revisions.SOURCE": "source",
}


@pytest.mark.parametrize(("constant", "name"), CONSTANTS.items())
def test_a_released_key_still_gives_its_instruction(constant, name):
    module, _, attribute = constant.rpartition(".")
    key = getattr(import_module(module), attribute)
    assert key == f"consul_docker_host_{name}"
    assert instructions_in({key: "given"}) == Instructions(**{name: "given"})


def test_further_instructions_keep_the_earlier_ones_under_one_key():
    given = {"cdh_role": "server"}
    data = with_instructions(with_instructions(given, Instructions(uploaded="/p.deb")), Instructions(node="a@10.0.0.1"))
    assert data == {"cdh_role": "server", KEY: Instructions(uploaded="/p.deb", node="a@10.0.0.1")}
    assert given == {"cdh_role": "server"}


def test_an_instruction_replaces_the_value_of_a_callers_key():
    data = with_instructions({"consul_docker_host_uploaded": "/old.deb"}, Instructions(uploaded="/new.deb"))
    assert instructions_in(data).uploaded == "/new.deb"


def test_the_keys_that_released_functions_have_returned_are_still_there():
    assert without_local_package({"cdh_packages": "built"})["consul_docker_host_source"] == "built"
    data = with_instructions({}, Instructions(consul_version="", entry=Entry(cluster="c")))
    assert (data["consul_docker_host_consul_version"], data["consul_docker_host_entry"].cluster) == ("", "c")


def test_printed_instructions_have_no_join_token():
    text = "s3cret"
    assert text not in repr(with_instructions({}, Instructions(entry=Entry(token=text))))
