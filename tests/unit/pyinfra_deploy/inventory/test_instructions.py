"""A host's instructions are one value in its data."""

from pyinfra_deploy.inventory.instructions import KEY, Entry, Instructions, with_instructions


def test_further_instructions_keep_the_earlier_ones_under_one_key():
    given = {"cdh_role": "server"}
    data = with_instructions(with_instructions(given, Instructions(uploaded="/p.deb")), Instructions(node="a@10.0.0.1"))
    assert data == {"cdh_role": "server", KEY: Instructions(uploaded="/p.deb", node="a@10.0.0.1")}
    assert given == {"cdh_role": "server"}


def test_printed_instructions_have_no_join_token():
    text = "s3cret"
    assert text not in repr(with_instructions({}, Instructions(entry=Entry(token=text))))
