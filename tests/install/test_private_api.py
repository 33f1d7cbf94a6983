"""An installation over agents without a plain HTTP port: a server at a Unix socket, and a client with auto_encrypt."""

import pytest

from tests.install.test_existing_consul import IS_RESTARTING
from tests.install.test_native_unit import ENGINE, UNIT
from tests.support.cluster import links, pid, two_hosts
from tests.support.packages import ADDRESS, NAME

pytestmark = [pytest.mark.long, pytest.mark.runs_on("debian-13")]

SERVER = """
server = true
bootstrap_expect = 1
addresses { http = "unix:///opt/consul/http.sock" }
unix_sockets { mode = "770" }
auto_encrypt { allow_tls = true }
tls { defaults {
  ca_file = "/etc/consul.d/consul-agent-ca.pem"
  cert_file = "/etc/consul.d/dc1-server-consul-0.pem"
  key_file = "/etc/consul.d/dc1-server-consul-0-key.pem"
} }
"""
CLIENT = """
ports { http = -1, https = 8501 }
auto_encrypt { tls = true }
tls { defaults { ca_file = "/etc/consul.d/consul-agent-ca.pem", verify_outgoing = true } }
"""
CA = "/etc/consul.d/consul-agent-ca.pem"


def test_private_apis_stay_private_through_the_restart_and_get_their_containers(lab, ready, upstream, installer):
    with two_hosts(lab, ready, upstream, "private") as cluster:
        server, client = cluster.hosts
        server.run("cd /etc/consul.d && consul tls ca create && consul tls cert create -server")
        client.put(CA, server.file(CA).text)
        agents = (
            (server, SERVER, "--unix-socket /opt/consul/http.sock http://consul", "unix:///opt/consul/http.sock"),
            (client, CLIENT, "--insecure https://127.0.0.1:8501", f"https://{ADDRESS}:8501"),
        )
        for host, text, api, _ in agents:
            common = f'data_dir = "/opt/consul"\nbind_addr = "{host.address()}"\nretry_join = ["{server.address()}"]\n'
            host.put("/etc/consul.d/consul.hcl", common + text)
            host.run("chown -R consul:consul /etc/consul.d; systemctl enable consul; systemctl --no-block start consul")
            host.wait_until(f"curl -fsS {api}/v1/status/leader | grep -q :8300", 90)

        for host, _, api, endpoint in agents:
            host.put("/root/engine.py", ENGINE)
            host.put("/usr/bin/docker", "#!/bin/sh\nexit 1\n", mode=0o755)
            host.run("systemd-run --unit=engine python3 /root/engine.py")
            installer.bring(host)
            before = pid(host)

            assert "keeps its API private" in installer.install(host).output

            host.wait_until(f"getent hosts consul.service.consul | grep -q {server.address()}", 90)
            host.wait_until(f"! {{ {IS_RESTARTING}; }}", 60)
            assert pid(host) != before
            host.run(f"systemctl start {UNIT}")
            host.wait_until(f"curl -fsS {api}/v1/agent/services | grep -q :web:80", 30)
            items = links(host)
            names = ("consul", "api", "joined", "dns", "environment")
            assert {name: items[name]["state"] for name in names} == dict.fromkeys(names, "ok"), items
            assert items["api"]["text"].startswith(f"answers at {endpoint}")
            assert items["registrator"]["text"] == "1 of 1 services are in Consul"
            assert host.output("ss -Hltn 'sport = :8500'") == ""
            assert "CONSUL_HTTP_ADDR" not in host.output("cat /etc/environment; systemctl show-environment")

        # The line opens the API, and its removal takes the variable from services again.
        settings = server.file(f"/etc/default/{NAME}").text
        server.put(f"/etc/default/{NAME}", f"{settings}CONSUL_ACCESS=open\n")
        server.run([NAME, "apply"])
        server.wait_until(f"curl -fsS http://{ADDRESS}:8500/v1/status/leader | grep -q :8300", 60)
        server.wait_until(f"systemctl show-environment | grep -qx CONSUL_HTTP_ADDR={ADDRESS}:8500", 60)
        server.put(f"/etc/default/{NAME}", settings)
        server.run([NAME, "apply"])
        server.wait_until("! ss -Hltn 'sport = :8500' | grep -q .", 60)
        assert "CONSUL_HTTP_ADDR" not in server.output("cat /etc/environment; systemctl show-environment")
