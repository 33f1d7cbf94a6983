"""With our ACLs, a container can neither end nor prolong the locks of restarts and deploys; a real Consul decides."""

import pytest

from host_program.cli import deploy
from host_program.cluster import acl, manage
from host_program.consul import api
from host_program.consul.lock import Lock
from host_program.consul.restarting import turn
from pyinfra_deploy.clusters.lock import KEY, holder_text
from tests.host.cluster import server_kit
from tests.host.cluster.server_kit import status, use_level
from tests.host.dns_cluster import wait_until

FIRST, SECOND = (holder_text(who, "now", "deploy") for who in ("ann", "bob"))


@pytest.fixture(params=["new", "upgraded"])
def server(request, rendered, tmp_path):
    host = server_kit.new_server(rendered, tmp_path)
    with server_kit.running_server(host, tmp_path):
        if request.param == "new":
            acl.create_tokens(host)
        else:
            server_kit.create_former_tokens(host)
            acl.update_policies(host)
        yield host


def as_former_release(host):
    """Return a host that takes a lock as 0.9.0 does, with a session on the node of a server."""
    return host._replace(member=None)


def end_sessions(host):
    """Try to end every session without a token, at both levels that may take locks."""
    for level in ("keys", "open"):
        use_level(host, level)
        for session in manage.ask(host, "session/list").entries:
            status(host, "PUT", f"session/destroy/{session['ID']}")
            status(host, "PUT", "catalog/deregister", {"Node": session["Node"]})


def ask_lock(host, who, *session, token=""):
    return deploy.answer(deploy.Agent(host, token, ""), deploy.acquire, [KEY, "deploy", "60", who, *session])


def test_no_second_deploy_runs_after_a_container_has_ended_the_sessions(server):
    held = ask_lock(server, FIRST)
    use_level(server, "keys")
    own = api.ask(server, "session/create", method="PUT", token="").text("ID")
    end_sessions(server)
    for host in (server, as_former_release(server)):
        assert ask_lock(host, SECOND) == {"state": "taken", "text": FIRST}
    assert status(server, "PUT", f"session/renew/{own}") == 404
    assert ask_lock(server, FIRST, held["text"]) == held
    # The deploy may give its lock back through a server of 0.9.0, and waits for a lock of that release.
    assert deploy.Agent(as_former_release(server), "", "").lock(session=held["text"]).release() == 200
    assert ask_lock(as_former_release(server), SECOND)["state"] == "held"
    assert ask_lock(server, FIRST) == {"state": "taken", "text": SECOND}


def test_no_second_server_restarts_until_the_holder_has_died(server):
    node = manage.ask(server, "agent/self").text("Config", "NodeName")
    first, *others = (
        Lock(host, turn.KEY, token=manage.token(server)) for host in (server, server, as_former_release(server))
    )
    assert first.acquire(turn.KEY, 4, "first", node=node)
    end_sessions(server)
    assert [each.acquire(turn.KEY, 60, "other", node=node) for each in others] == [False, False]

    def is_free():
        status(server, "PUT", f"session/renew/{first.session}")
        return others[0].acquire(turn.KEY, 60, "other", node=node)

    wait_until(is_free, "the session of the dead holder ends")
    assert [each["Node"] for each in api.ask(server, "catalog/nodes", token="").value] == [node]


def test_an_operators_token_that_may_not_write_nodes_still_takes_the_lock(server):
    rules = f'session_prefix "" {{ policy = "write" }}\nkey "{KEY}" {{ policy = "write" }}'
    manage.call(server, "PUT", "acl/policy", {"Name": "deploy", "Rules": rules})
    token = manage.call(server, "PUT", "acl/token", {"Policies": [{"Name": "deploy"}]})["SecretID"]
    assert ask_lock(server, FIRST, token=token)["state"] == "held"
    assert ask_lock(server, SECOND) == {"state": "taken", "text": FIRST}
