"""Every command finds the API of a real agent wherever it is served, and the package opens no API that was private.

The control is the same agent before it gets the package's directories.
"""

import json
import re
import shlex
import uuid
from dataclasses import dataclass

import pytest

from tests.host.existing import DATA, EXTENDED, LIBRARY, OWN, SITE, UPLINK, existing_host
from tests.host.healthy import ADDRESS
from tests.support.observing import agent_value

pytestmark = pytest.mark.long

DECIDE = f"""import sys; sys.path.insert(0, "{LIBRARY}")
from host_program import settings
from host_program.consul.restarting import restart_checks
print(restart_checks.decide(settings.load_host("")).text)"""
SETTINGS = "/etc/default/consul-docker-host"
COMMON = f"""
data_dir = "{DATA}"
node_name = "existing"
bind_addr = "{UPLINK}"
disable_update_check = true
"""
SERVER = "server = true\nbootstrap = true\nperformance { raft_multiplier = 1 }\n"
# The paths are relative to the unit's working directory.
FILES = 'ca_file = "ca.pem"\ncert_file = "cert.pem"\nkey_file = "key.pem"\n'
TLS = f"tls {{ defaults {{\n{FILES}}} }}\n"
MUTUAL = TLS.replace("}", "verify_incoming = true\n}", 1)
HTTPS = "ports { http = -1, https = 8501 }\n"
EVERYWHERE = 'client_addr = "0.0.0.0"\n'
SOCKET = f"unix://{DATA}/http.sock"
AT_SOCKET = f'addresses {{ http = "{SOCKET}" }}\nunix_sockets {{ mode = "770" }}\n'
AUTO_ENCRYPT = f"""
retry_join = ["{UPLINK}:9301"]
auto_encrypt {{ tls = true }}
tls {{ defaults {{ ca_file = "ca.pem", verify_outgoing = true }} }}
{HTTPS}"""
ITS_SERVER = f"""{COMMON.replace(DATA, f"{DATA}/server").replace("existing", "server")}{SERVER}{TLS}
auto_encrypt {{ allow_tls = true }}
ports {{ http = -1, dns = -1, grpc_tls = -1, serf_wan = -1, serf_lan = 9301 }}
"""
TOKEN = str(uuid.uuid4())
ACL = f'acl {{ enabled = true, default_policy = "deny", tokens {{ agent_recovery = "{TOKEN}" }} }}\n'
CERTIFICATES = """
cd /etc/consul.d
consul tls ca create && consul tls cert create -server
mv consul-agent-ca.pem ca.pem && mv dc1-server-consul-0.pem cert.pem && mv dc1-server-consul-0-key.pem key.pem
chown daemon *.pem
"""
# What the registrar does for a container.
REGISTER = f"""
import sys
sys.path.insert(0, "{LIBRARY}")
from host_program.consul import api
from host_program.settings import load_host
host = load_host("")
api.fetch(host, "agent/service/register", method="PUT", content=b'{{"Name": "web"}}')
print(*api.ask(host, "agent/services").value)
"""


@dataclass(frozen=True)
class Layout:
    """An agent's file and flags, and its endpoint once it has our directories."""

    text: str
    endpoint: str
    flags: str = ""
    is_private: bool = True


LAYOUTS = {
    "another port": Layout(SERVER + EVERYWHERE + "ports { http = 8555 }\n", f"http://{ADDRESS}:8555", is_private=False),
    "socket": Layout(SERVER + AT_SOCKET, SOCKET),
    "HTTPS": Layout(SERVER + EVERYWHERE + HTTPS + TLS, f"https://{ADDRESS}:8501"),
    "HTTPS at 8500 with verify_incoming": Layout(
        SERVER + EVERYWHERE + MUTUAL, f"https://{ADDRESS}:8500", flags="-http-port=-1 -https-port=8500"
    ),
    "HTTPS by top-level keys at a template": Layout(
        SERVER + HTTPS + FILES + "verify_incoming_https = true\n"
        f'addresses {{ https = "{{{{ GetAllInterfaces | include `network` `{UPLINK}/32` | attr `address` }}}}" }}\n',
        f"https://{UPLINK}:8501",
    ),
    "HTTPS at a socket": Layout(SERVER + HTTPS + TLS + f'addresses {{ https = "{SOCKET}" }}\n', SOCKET),
    "auto_encrypt": Layout(AUTO_ENCRYPT, f"https://{ADDRESS}:8501"),
}


@pytest.fixture
def existing(host):
    with existing_host(host) as existing:
        existing.run(CERTIFICATES)
        yield existing


def start(existing, text, flags=""):
    """Start the agent as its administrator did, and do what the installation does before it restarts Consul."""
    if "auto_encrypt" in text:
        existing.put("/run/server.hcl", ITS_SERVER)
        existing.start("consul agent -config-file=/run/server.hcl", name="server")
    existing.put(SITE, COMMON + text)
    existing.start(f"{OWN} {flags}")
    existing.set_command(f"{EXTENDED} {flags}")
    existing.run(f"{LIBRARY}/render consul --now; {LIBRARY}/environment apply")


def variable(existing):
    return existing.run("sed -n s/^CONSUL_HTTP_ADDR=//p /etc/environment").strip()


def python(existing, program):
    return existing.run(f"python3 -IS -c {shlex.quote(program)}").strip()


@pytest.mark.parametrize("name", LAYOUTS)
def test_the_api_is_found_and_stays_as_private_as_it_was(existing, name):
    layout = LAYOUTS[name]
    start(existing, layout.text, layout.flags)
    control = existing.open_to_users()
    assert bool(control) is not layout.is_private
    assert existing.run("cat /var/lib/consul-docker-host/living-consul") == f"{UPLINK}\n", "the installer has asked it"
    decision = existing.run(f"python3 -IS -c {shlex.quote(DECIDE)}")
    assert ("already listens" if EVERYWHERE in layout.text else "consul is restarted") in decision

    existing.restart(layout.flags)

    assert existing.open_to_users() == control
    assert variable(existing) == ""
    assert existing.run("consul-docker-host env").startswith("# CONSUL_HTTP_ADDR is not set: Consul serves its API")
    items = existing.check()
    assert [items[each]["state"] for each in ("consul", "environment")] == ["ok", "ok"], items
    assert items["api"]["text"].startswith(f"answers at {layout.endpoint}")
    assert (items["api"]["state"] == "ok") is layout.is_private, "containers reach an API at every address"
    assert items["dns"]["text"].startswith("Consul's DNS answers at port 8600")
    plan = json.loads(existing.run("consul-docker-host plan --json"))
    assert plan["consul"]["datacenter"] == "dc1"
    assert any("keeps its API private" in each["text"] for each in plan["not_changed"]) is layout.is_private
    assert f"advertises {UPLINK}" in existing.run("consul-docker-host status")
    assert re.search(r"ports.serf_lan +8301  \(agent\)", existing.run("consul-docker-host config"))
    assert python(existing, REGISTER) == "web"
    assert f"{UPLINK}:8301" in existing.run("consul-docker-host consul members")
    assert agent_value(existing.run, "itself")["address"] == UPLINK


def test_a_line_adds_the_address_to_a_socket(existing):
    start(existing, SERVER + AT_SOCKET)
    existing.put(SETTINGS, "CONSUL_ACCESS=dns\n")
    existing.restart()
    assert existing.open_to_users() == set()
    assert f"CONSUL_ACCESS=open in {SETTINGS} would add it" in existing.check()["api"]["text"]
    assert "set http_config.block_endpoints = []" in existing.run("consul-docker-host status")
    assert existing.check(user="nobody")["api"]["remedy"] == "sudo consul-docker-host check"

    existing.put(SETTINGS, "CONSUL_ACCESS=open\n")
    existing.restart()
    assert existing.open_to_users() == {ADDRESS}
    assert variable(existing) == f"{ADDRESS}:8500"
    assert existing.check()["api"]["text"].startswith(f"answers at http://{ADDRESS}:8500,")

    # An upgrade from a release that added the address by itself meets this state too.
    existing.put(SETTINGS, "")
    existing.run(f"{LIBRARY}/render consul --now")
    items = existing.check()
    assert items["api"]["text"].startswith("still serves plain HTTP at ")
    assert items["environment"]["remedy"] == "consul-docker-host apply"
    existing.restart()
    assert (existing.open_to_users(), variable(existing)) == (set(), "")


def test_no_line_switches_plain_http_on(existing):
    start(existing, SERVER + EVERYWHERE + HTTPS + MUTUAL)
    existing.put(SETTINGS, "CONSUL_ACCESS=full\n")
    existing.restart()
    api = existing.check()["api"]
    assert (api["state"], existing.open_to_users(), variable(existing)) == ("ok", set(), "")
    assert f"because of ports.http = -1 in {SITE}" in api["text"]


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (SERVER + "ports { http = -1 }\n", "HTTP is off"),
        (
            AUTO_ENCRYPT.replace("verify_outgoing", "verify_incoming = true, verify_outgoing").replace("8501", "8500"),
            "requires a client certificate (verify_incoming), and the agent has none in a file",
        ),
    ],
    ids=["off", "auto_encrypt with verify_incoming"],
)
def test_the_remedy_for_an_api_that_root_cannot_use_opens_it_to_nobody_else(existing, text, reason):
    start(existing, EVERYWHERE + text)
    api = existing.check()["api"]
    assert reason in api["text"]
    values = dict(re.findall(r'([a-z_.]+) = ("[^"]*"|\d+)', api["remedy"]))
    assert len(values) == 3
    lines = ("{} {{ {} = {} }}\n".format(*key.split("."), value) for key, value in values.items())
    existing.put("/etc/consul.d/zz.hcl", "".join(lines))

    existing.restart()

    api = existing.check()["api"]
    assert (api["state"], api["text"].partition(",")[0]) == ("ok", f"answers at {SOCKET}")
    assert existing.open_to_users() == set()
    ask = f"curl -s -o /dev/null -w '%{{http_code}}' --unix-socket {DATA}/http.sock http://consul/v1/agent/self"
    assert existing.run(f"{ask}; setpriv --reuid=nobody --clear-groups {ask}", check=False) == "200000"


def test_a_token_is_sent_by_https_only_to_consuls_user(existing):
    """Without ca_file nothing else tells the agent from another user's program at its port."""
    start(existing, SERVER + HTTPS + ACL + TLS.replace('ca_file = "ca.pem"', ""))
    assert existing.check()["api"]["remedy"].startswith("consul-docker-host set AGENT_TOKEN_FILE=")
    existing.put("/etc/token", TOKEN)
    existing.put(SETTINGS, "AGENT_TOKEN_FILE=/etc/token\n")
    assert existing.check()["api"]["text"].startswith("answers at https://127.0.0.1:8501, advertises")
    existing.run("sed -i s/User=daemon/User=bin/ /etc/systemd/system/consul.service")
    assert "Consul does not answer" in existing.run("consul-docker-host status")


@pytest.mark.parametrize(
    ("text", "endpoint"),
    [(AT_SOCKET, SOCKET), (EVERYWHERE + TLS + "ports { http = -1, https = 8500 }\n", f"https://{ADDRESS}:8500")],
    ids=["socket", "HTTPS at 8500"],
)
def test_the_api_of_an_agent_that_a_script_starts_is_found(existing, text, endpoint):
    existing.put(SITE, COMMON + SERVER + text)
    existing.start(OWN)
    existing.set_command("/opt/start-consul")
    existing.run(f"{LIBRARY}/render consul --now; {LIBRARY}/environment apply")
    items = existing.check()
    assert (items["api"]["state"], items["environment"]["state"]) == ("ok", "ok")
    assert items["api"]["text"].startswith(f"answers at {endpoint}")
    assert python(existing, REGISTER) == "web"
    assert variable(existing) == ""
