"""Scenario: the package's own program in place of Registrator's image, as a unit in its sandbox, with a token.

The engine is a stand-in of a few lines, because no engine runs inside the containers of this lab; test_published has a
real one.
"""

import json

import pytest

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.host import Host
from tests.support.cluster import links
from tests.support.documented import block_with
from tests.support.packages import NAME

pytestmark = [pytest.mark.long, pytest.mark.runs_on("debian-13"), pytest.mark.sequence]

UNIT = f"{NAME}-registrator.service"
SERVICES = "curl --silent http://127.0.0.1:8500/v1/agent/services"
ENGINE = """
import http.server, json, socketserver, time
WEB = {"Id": "0123456789ab" * 5, "Name": "/web", "State": {"Running": True, "StartedAt": "1"},
       "Config": {"Image": "site/nginx:1"},
       "NetworkSettings": {"Ports": {"80/tcp": [{"HostIp": "0.0.0.0", "HostPort": "32768"}]}}}
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if "/events" in self.path:
            time.sleep(3600)
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps([WEB] if self.path.endswith("/containers/json") else WEB).encode())
    def address_string(self):
        return "client"
class Server(socketserver.ThreadingMixIn, socketserver.UnixStreamServer):
    daemon_threads = True
Server("/run/docker.sock", Handler).serve_forever()
"""


def test_a_container_is_registered_by_the_unit(server: Host) -> None:
    server.put("/root/engine.py", ENGINE)
    server.put("/usr/bin/docker", "#!/bin/sh\nexit 1\n", mode=0o755)
    server.put("/root/token", "s3cret\n", mode=0o600)
    server.run("systemd-run --unit=engine python3 /root/engine.py")
    server.wait_until("[ -S /run/docker.sock ]", 10)
    settings = "REGISTRATOR_ENGINE=native\nREGISTRATOR_TOKEN_FILE=/root/token"
    server.run(f"echo '{settings}' >>/etc/default/{NAME}; {NAME} apply; systemctl start {UNIT}")
    server.wait_until(f"{SERVICES} | grep -q ':web:80'", 10, what="the container is registered")
    assert "registered" in server.output(f"{NAME} services | grep nginx")


def test_a_stop_keeps_its_services_and_forget_removes_them(server: Host) -> None:
    server.run(f"systemctl stop {UNIT}")
    assert ":web:80" in server.output(SERVICES)
    server.run(f"{NAME} forget")
    assert ":web:80" not in server.output(SERVICES)


def test_apply_restarts_the_registrar_for_new_settings(server: Host) -> None:
    server.run(f"systemctl start {UNIT}")
    server.wait_until(f"{SERVICES} | grep -q ':web:80'", 10, what="the container is registered")
    server.run(f"echo REGISTRATOR_OPTIONS='-tags new' >>/etc/default/{NAME}; {NAME} apply")
    server.wait_until(f"{SERVICES} | grep -q '\"new\"'", 15, what="it has the new tag")


def registrator(server: Host) -> dict[str, str]:
    """Return what the check reports of the unit; nothing while it starts."""
    return links(server).get("registrator", {})


def test_the_shipped_policy_admits_the_registrar_under_acls(server: Host) -> None:
    server.run(f"sed -i /TOKEN_FILE/d /etc/default/{NAME}; echo ACL=deny >>/etc/default/{NAME}; {NAME} apply")
    server.wait_until("curl -s http://127.0.0.1:8500/v1/acl/policies | grep -q 'lacks permission'", 30)
    commands = block_with(ROOT / "docs" / "operate" / "own-secrets.md", "acl bootstrap")
    server.run(["bash", "-c", f'set -e; cd /root; {commands}\necho "X-Consul-Token: $CONSUL_HTTP_TOKEN" >all'])
    server.run(f"echo AGENT_TOKEN_FILE=/root/agent.token >>/etc/default/{NAME}; {NAME} apply")
    server.wait_until(lambda: "REGISTRATOR_TOKEN_FILE=" in registrator(server).get("remedy", ""), 20)
    server.run(f"echo REGISTRATOR_TOKEN_FILE=/root/registrator.token >>/etc/default/{NAME}; {NAME} apply")
    server.wait_until(lambda: registrator(server).get("state") == "ok", 20)
    assert ":web:80" in server.output(f"{SERVICES} -H @/root/all")
    assert ":web:80" in server.output("curl --silent -H @/root/all http://127.0.0.1:8500/v1/catalog/service/nginx")


def test_a_new_token_needs_no_restart(server: Host) -> None:
    """The service's removal shows that the program may still write."""
    process = server.output(f"systemctl show --property=MainPID --value {UNIT}")
    server.run("""
        export CONSUL_HTTP_TOKEN=$(awk '/^SecretID/ { print $2 }' /root/bootstrap.txt)
        former=$(consul acl token read -self -token-file /root/registrator.token | awk '/^AccessorID/ { print $2 }')
        consul acl token create -policy-name registrator | awk '/^SecretID/ { print $2 }' >/root/registrator.token
        consul acl token delete -id "$former"
        consul services deregister -id "$(hostname):web:80"
    """)
    server.wait_until(f"{SERVICES} -H @/root/all | grep -q ':web:80'", 15, what="the container is registered again")
    assert server.output(f"systemctl show --property=MainPID --value {UNIT}") == process


@pytest.mark.parametrize(
    ("settings", "question"),
    [
        (
            {"ports": {"http": -1, "https": 8501}, "tls": {"https": {"verify_incoming": True}}},
            "--cacert ca.pem --cert cert.pem --key key.pem https://127.0.0.1:8501",
        ),
        (
            {"addresses": {"http": "unix:///opt/consul/http.sock"}},
            "--unix-socket /opt/consul/http.sock http://consul",
        ),
    ],
    ids=["TLS", "socket"],
)
def test_the_registrar_finds_an_agent_at_another_address(
    server: Host, settings: dict[str, object], question: str
) -> None:
    """Its administrator serves the API with TLS alone, to those with a certificate, or at a Unix socket."""
    server.run("""
        mkdir -p /etc/consul.d/pki && cd /etc/consul.d/pki && [ ! -e ca.pem ] || exit 0
        consul tls ca create && consul tls cert create -server -dc dc1
        mv consul-agent-ca.pem ca.pem && mv dc1-*-0.pem cert.pem && mv dc1-*-0-key.pem key.pem && chgrp consul *.pem
        chmod 0640 *.pem
    """)
    files = "".join(f"{name}_FILE=/etc/consul.d/pki/{name.lower()}.pem\n" for name in ("CA", "CERT", "KEY"))
    server.run(f"grep -q ^CA_FILE /etc/default/{NAME} || printf '{files}' >>/etc/default/{NAME}")
    server.put("/etc/consul.d/site.json", json.dumps(settings))
    server.run(f"{NAME} apply; systemctl restart consul")
    ask = f"cd /etc/consul.d/pki && curl --silent -H @/root/all {question}/v1/agent"
    server.wait_until(f"{ask}/services | grep -q ':web:80'", 30, what="Consul answers")
    server.run(f"{ask}/service/deregister/$(hostname):web:80 -X PUT")
    server.wait_until(f"{ask}/services | grep -q ':web:80'", 20, what="the container is registered again")
