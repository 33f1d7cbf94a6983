"""Planning a rendering reads each file once, and neither writes nor prints."""

import os
from collections import Counter

import pytest

from host_program import state
from host_program.consul import secret_files
from host_program.consul.rendering import render
from host_program.settings import load_host
from host_program.system.changes import execute
from tests.host.layouts import UNIT, unit

EXTENDED = f"consul agent -config-dir={state.CONSUL_BELOW} -config-dir=/etc/consul.d -config-dir={state.CONSUL_ABOVE}"


@pytest.fixture(params=["new", "pre-existing"])
def site(host, request):
    host.write(UNIT, unit(EXTENDED, "EnvironmentFile=/etc/consul.d/consul.env"))
    host.write("etc/consul.d/consul.env", "A=b\n")
    host.write("etc/consul.d/site.hcl", 'domain = "site"\nacl { enabled = false }\n')
    host.configure("ACL=deny\nCONSUL_ACCESS=read\n")
    if request.param == "pre-existing":
        host.put(state.EXISTING_CONSUL, "10.0.0.5\n")
    return host


def snapshot(host):
    return {path: path.stat().st_mtime_ns for name in ("etc", "run", "var") for path in (host.root / name).rglob("*")}


def test_the_unit_and_the_administrators_files_are_read_once(site, monkeypatch):
    host, opened, real = load_host(str(site.root)), Counter(), os.open
    monkeypatch.setattr(
        os, "open", lambda path, *more, **options: opened.update([path]) or real(path, *more, **options)
    )
    render.plan(host, mode="start")
    names = (UNIT, "etc/consul.d/consul.env", "etc/consul.d/site.hcl")
    assert [opened[str(site.root / name)] for name in names] == [1, 1, 1]


def test_a_token_is_read_once(host, monkeypatch):
    host.put("/etc/token", "sesame\n", mode=0o600)
    host.configure("DNS_TOKEN_FILE=/etc/token\n")
    keys, real = [], secret_files.read_secret
    monkeypatch.setattr(secret_files, "read_secret", lambda host, key: keys.append(key) or real(host, key))
    assert render.plan(load_host(str(host.root)), mode="start").is_ok
    assert keys == ["DNS_TOKEN_FILE"]


@pytest.mark.parametrize("mode", ["start", "now", "render"])
def test_a_plan_changes_nothing_and_is_empty_once_it_is_executed(site, capsys, mode):
    site.configure("DNS_TOKEN_FILE=/etc/missing\n")
    host, before = load_host(str(site.root)), snapshot(site)
    first = render.plan(host, mode=mode)
    assert (snapshot(site), tuple(capsys.readouterr())) == (before, ("", ""))
    assert (first.is_ok, first.dns_servers) == (False, "server=/site/169.254.1.1#8600\n")
    assert "DNS_TOKEN_FILE: /etc/missing does not exist" in first.problems[0]
    assert execute(first.changes)
    assert render.plan(host, mode=mode) == first._replace(changes=(), dns_servers=None)
    assert state.SAVED.exists(host) is (mode != "render")


@pytest.mark.parametrize(
    ("lines", "code"),
    [
        ("ACL=deny\n", 78),
        ("\ufeffexport acl = 'allow' # why\r", 78),
        ("export Gossip_Key_File = /etc/key\r\n", 78),
        ("ACL=deny\nACL='off' # for now\r\n", 0),
        ("#ACL=deny\nGOSSIP_KEY_FILE=\nDNS_TOKEN_FILE=/etc/acl\n", 0),
    ],
)
def test_without_python_consul_does_not_start_without_a_protection_that_is_asked_for(host, lines, code):
    host.script("render", "consul")
    host.configure(lines)
    host.replace("python3", "exit 1")
    host.script("render", "consul", code=code)


@pytest.mark.parametrize("name", ["etc/default/consul-docker-host", "etc/token"])
def test_the_marker_becomes_newer_than_an_edit_that_changes_no_value(host, name):
    """Every release of the deploy takes an older marker for settings that are not applied."""
    host.put("/etc/token", "sesame\n", mode=0o600)
    host.configure("DNS_TOKEN_FILE=/etc/token\n")
    loaded, marker = load_host(str(host.root)), host.root / state.CONSUL_COMPLETE[1:]
    execute(render.plan(loaded, mode="now").changes)
    for path in (marker, host.root / "etc/token", host.root / "etc/default/consul-docker-host"):
        os.utime(path, (1, 1))
    assert not render.plan(loaded, mode="now").changes
    os.utime(host.root / name, (2, 2))
    execute(render.plan(loaded, mode="now").changes)
    assert marker.stat().st_mtime > 2
