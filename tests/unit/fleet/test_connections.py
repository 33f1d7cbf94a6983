"""A deploy logs in to a host once, unless that connection has stopped answering."""

from __future__ import annotations

import json

import pytest

from tests.unit.fleet.kit import with_drive

# An ssh server that answers every command with "0", and two questions of a deploy, between which TROUBLE happens.
SCRIPT = """
import socket, threading, paramiko
from consul_docker_host.fleet.session import ask, silent

class Server(paramiko.ServerInterface):
    def check_auth_password(self, *_):
        return paramiko.AUTH_SUCCESSFUL
    def check_channel_request(self, *_):
        return paramiko.OPEN_SUCCEEDED
    def check_channel_exec_request(self, channel, _):
        channels.append(channel)
        threading.Timer(0.05, lambda: (channel.send(b"0\\n"), channel.send_exit_status(0), channel.close())).start()
        return True

def serve():
    while True:
        logins.append(paramiko.Transport(listener.accept()[0]))
        logins[-1].add_server_key(key)
        logins[-1].start_server(event=threading.Event(), server=Server())

logins, channels, key = [], [], paramiko.ECDSAKey.generate()
listener = socket.create_server(("127.0.0.1", 0))
threading.Thread(target=serve, daemon=True).start()
data = {"ssh_hostname": "127.0.0.1", "ssh_port": listener.getsockname()[1], "ssh_user": "root", "ssh_password": "x"}
data |= {"ssh_look_for_keys": False, "ssh_allow_agent": False, "ssh_config_file": "/dev/null"}
data |= {"ssh_known_hosts_file": sys.argv[1], "ssh_strict_host_key_checking": "accept-new"}
answers = [ask({"web": data}, lambda *_: "first", silent)[0]]
exec(sys.argv[2])
answers += [ask({"web": data}, lambda *_: "second", silent)[0]]
print(json.dumps([answers, len(logins)]))
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("trouble", "logins"),
    [
        pytest.param("pass", 1, id="answering"),
        pytest.param("logins[0].close()", 2, id="closed"),
        pytest.param("logins[0].packetizer.send_message = lambda _: None", 2, id="silent"),
    ],
)
def test_a_second_question_logs_in_again_only_if_the_connection_is_dead(tmp_path, trouble, logins):
    (tmp_path / "known_hosts").touch()
    printed = with_drive(SCRIPT, str(tmp_path / "known_hosts"), trouble)
    assert json.loads(printed) == [[{"web": "first"}, {"web": "second"}], logins]
