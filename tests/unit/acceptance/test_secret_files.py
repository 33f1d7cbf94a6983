"""What `cdh test` writes for test.files, and its advice for a secret that a container cannot read."""

from types import SimpleNamespace

import pytest

from consul_docker_host.acceptance import secret_files
from consul_docker_host.acceptance.subject import Application

KEY = "/etc/shop/key"


@pytest.mark.parametrize(("local", "written"), [(b"a\r\nb", b"a\nb\n"), (b"\0\r\n\xff", b"\0\r\n\xff")])
def test_a_text_gets_the_line_ends_of_the_deploy_and_other_content_stays(tmp_path, monkeypatch, local, written):
    (tmp_path / "key").write_bytes(local)
    found = {}
    monkeypatch.setattr(secret_files, "write", lambda _, path, data: found.update({path: data}))
    subject = SimpleNamespace(applications=(), given_files={KEY: tmp_path / "key"})
    secret_files.write_given(SimpleNamespace(subject=subject))
    assert found == {KEY: written}


@pytest.mark.parametrize(
    ("user", "owners", "mounted", "fault", "advice"),
    [
        ("70:80", {}, KEY, "has stopped", f'secret_owners = {{ "{KEY}" = 70 }}'),
        ("70", {KEY: 33}, KEY, "has stopped", "only user 33 can read"),
        ("node", {}, KEY, "EACCES", "= UID }"),
        ("", {}, KEY, "Permission denied", "= UID }"),
        ("70", {KEY: 70}, "/etc/shop", "has stopped", f"mount {KEY} itself"),
        ("70", {KEY: 70}, KEY, "Permission denied", ""),
        ("70", {}, "/srv", "Permission denied", ""),
        ("", {}, KEY, "has stopped", ""),
    ],
)
def test_advice_is_given_only_if_the_secret_can_be_the_cause(user, owners, mounted, fault, advice):
    shop = Application(name="shop", files={KEY: "a"}, secret_owners=owners)
    subject = SimpleNamespace(applications=(shop,), given_files={}, files={})
    container = {"Name": "/shop-web-1", "Config": {"User": user}, "Mounts": [{"Source": mounted}]}
    said = secret_files.advice(subject, [container, container], fault)
    assert advice in said
    assert said.count("\n") == bool(advice) + ("only user" in said)
