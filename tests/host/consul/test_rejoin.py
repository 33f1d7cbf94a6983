"""A real client that has no server joins one on request, also if its ACLs deny everything."""

import contextlib
import json
import signal
import subprocess
import uuid
from pathlib import Path
from types import SimpleNamespace

import pytest

from host_program import state
from host_program.cluster import reconnect
from host_program.consul import access, api
from host_program.consul.admin_agent import free_port
from host_program.consul.config import effective
from host_program.consul.outage import cache
from host_program.consul.rendering import storage
from tests.host.cluster.member_kit import GOSSIP_KEY, new_host, write
from tests.host.consul.test_internals import ADDRESS, SITE, agent, wait_for
from tests.host.judge import consul_program

DENY = {"enabled": True, "default_policy": "deny"}


@pytest.fixture(scope="module")
def server(rendered, tmp_path_factory):
    with agent(new_host(rendered, tmp_path_factory.mktemp("server")), "server", server=True, bootstrap=True) as started:
        yield started


@pytest.fixture
def lone_client(rendered, tmp_path, monkeypatch):
    """Give what runs a client that knows no server. It notes the token's file at each reload."""

    @contextlib.contextmanager
    def run(**more):
        host = new_host(rendered, tmp_path)
        ports = {"http": free_port(ADDRESS), "serf_lan": free_port(ADDRESS), "dns": -1}
        document = {"node_name": uuid.uuid4().hex, "bind_addr": ADDRESS, "data_dir": host.path("/opt/consul")}
        document |= {"disable_update_check": True, "encrypt": GOSSIP_KEY, "ports": ports, **more}
        write(host, SITE, json.dumps(document))
        above, reloads = host.path(state.CONSUL_ABOVE), []
        Path(above).mkdir(parents=True, exist_ok=True)
        argv = [consul_program(), "agent", f"-config-file={host.path(SITE)}", f"-config-dir={above}"]

        def reload(_):
            assert state.RECOVERY_TOKEN not in storage.read(host, state.RUN).contents, "it would be saved to the disk"
            reloads.append(Path(host.path(state.RECOVERY_TOKEN)).stat().st_mode & 0o777)
            process.send_signal(signal.SIGHUP)

        monkeypatch.setattr(cache, "reload", reload)
        monkeypatch.setitem(api._found, host.root, (ADDRESS, ports["http"]))
        with subprocess.Popen(argv, stdout=subprocess.DEVNULL) as process:
            try:
                wait_for(lambda: api.ask(host, "status/leader", at=(ADDRESS, ports["http"])).status, "no API")
                yield SimpleNamespace(host=host, reloads=reloads, config=effective.read(host))
            finally:
                process.kill()

    return run


@pytest.mark.parametrize(
    ("settings", "reloads"),
    [
        pytest.param({"acl": DENY}, [0o640], id="ACLs"),
        pytest.param({"acl": {**DENY, "tokens": {"agent_recovery": "theirs"}}}, [], id="the administrator's token"),
        pytest.param({}, [], id="no ACLs"),
    ],
)
def test_a_client_without_a_server_joins_one(server, lone_client, settings, reloads):
    with lone_client(**settings) as client:
        assert not api.ask(client.host, "status/leader").is_ok
        assert reconnect.join_server(client.host, client.config, server.gossip)
        wait_for(lambda: api.ask(client.host, "status/leader").value, "no leader")
        assert client.reloads == reloads
        assert not state.RECOVERY_TOKEN.exists(client.host)


def test_a_client_that_blocks_the_endpoint_is_not_reloaded(server, lone_client):
    with lone_client(http_config={"block_endpoints": list(access.BLOCKED)}) as client:
        assert not reconnect.join_server(client.host, client.config, server.gossip)
        assert client.reloads == []


def test_a_join_that_fails_leaves_no_token(lone_client):
    with lone_client(acl=DENY) as client:
        assert not reconnect.join_server(client.host, client.config, f"{ADDRESS}:{free_port(ADDRESS)}")
        assert client.reloads == [0o640]
        assert not state.RECOVERY_TOKEN.exists(client.host)
