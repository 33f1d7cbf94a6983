"""Valid requests to a cluster of `init`, and the policies that allow each. SERVER, QUERY and UNIQUE are filled in."""

from consul_docker_host.testbed.consul_binary import VERSION
from host_program.consul import releases
from tests.support.packages import NAME

KEY, QUERY_NAME = f"{NAME}/join", f"{NAME}-servers"
CLOSED = ("vault/core/keyring", "private/password")
NOBODY: set[str] = set()
REGISTRARS = {"open", "services", "registrator"}


def txn(verb: str, key: str) -> str:
    return f'PUT /v1/txn [{{"KV": {{"Verb": "{verb}", "Key": "{key}"}}}}]'


def query(name: str) -> str:
    return f'{{"Name": "{name}", "Service": {{"Service": "web"}}}}'


RIGHTS = {
    # What the levels mean.
    "GET /v1/kv/article ": {"open", "keys", "read"},
    "GET /v1/agent/self ": {"open", "keys", "read", "agent"},
    "PUT /v1/kv/article 1": {"open", "keys"},
    txn("set", "other"): {"open", "keys"},
    "PUT /v1/session/create {}": {"open", "keys"},
    "PUT /v1/event/fire/deploy ": {"open"},
    f"POST /v1/query {query('UNIQUE')}": {"open"},
    'PUT /v1/agent/service/register {"Name": "web"}': REGISTRARS,
    "PUT /v1/agent/service/maintenance/web?enable=false ": REGISTRARS,
    # Consul ties these to the right to register a service or a node. It does not check the token for a cached leaf.
    "GET /v1/agent/connect/ca/leaf/UNIQUE ": REGISTRARS,
    'PUT /v1/config {"Kind": "service-defaults", "Name": "web"}': REGISTRARS,
    'PUT /v1/catalog/register {"Node": "victim", "SkipNodeUpdate": true, "Service": {"Service": "x"}}': REGISTRARS,
    'PUT /v1/catalog/register {"Node": "UNIQUE", "Address": "192.0.2.1"}': {"agent", "services"},
    "PUT /v1/agent/maintenance?enable=false ": {"agent", "services"},
    # Consul 2.1 needs this right for its feature gates.
    "GET /v1/operator/autopilot/configuration ": {"agent"},
    "GET /v1/peerings ": NOBODY,
    # The keys that need a token, and the sessions of the package's locks.
    **{f"{method} /v1/kv/{key} ": NOBODY for key in CLOSED for method in ("GET", "PUT", "DELETE")},
    **{f"DELETE /v1/kv/{key[0]}?recurse ": NOBODY for key in CLOSED},
    **{txn(verb, key): NOBODY for key in CLOSED for verb in ("set", "delete", "delete-tree")},
    f'PUT /v1/session/create {{"Node": "{NAME}-locks"}}': NOBODY,
    # The package's own keys and query.
    f"GET /v1/kv/{KEY} ": {"join"},
    f"PUT /v1/kv/{KEY} 1": NOBODY,
    f"PUT /v1/kv/{NAME}/new 1": NOBODY,
    f"DELETE /v1/kv/{KEY} ": NOBODY,
    "DELETE /v1/kv/?recurse ": NOBODY,
    "DELETE /v1/kv/consul?recurse ": NOBODY,
    txn("set", KEY): NOBODY,
    txn("delete-tree", "consul"): NOBODY,
    "GET /v1/query/QUERY ": NOBODY,
    f"PUT /v1/query/QUERY {query('mine')}": NOBODY,
    "DELETE /v1/query/QUERY ": NOBODY,
    f"POST /v1/query {query(QUERY_NAME)}": NOBODY,
    # Secrets, tokens, and the control of agents and of Raft.
    "GET /v1/operator/keyring ": NOBODY,
    "GET /v1/snapshot ": NOBODY,
    "GET /v1/snapshot?stale ": NOBODY,
    "GET /v1/connect/ca/configuration ": NOBODY,
    "GET /v1/acl/tokens ": NOBODY,
    "PUT /v1/acl/bootstrap ": NOBODY,
    'PUT /v1/acl/token {"Policies": [{"Name": "global-management"}]}': NOBODY,
    'PUT /v1/acl/policy {"Name": "mine"}': NOBODY,
    "POST /v1/acl/logout ": NOBODY,
    'POST /v1/peering/token {"PeerName": "x"}': NOBODY,
    'PUT /v1/connect/intentions/exact?source=a&destination=b {"Action": "allow"}': NOBODY,
    'PUT /v1/agent/service/register {"Name": "consul"}': NOBODY,
    'PUT /v1/agent/token/default {"Token": "x"}': NOBODY,
    "PUT /v1/agent/reload ": NOBODY,
    "PUT /v1/agent/leave ": NOBODY,
    "PUT /v1/agent/force-leave/victim ": NOBODY,
    "DELETE /v1/operator/raft/peer?address=SERVER:8300 ": NOBODY,
    "POST /v1/operator/raft/transfer-leader ": NOBODY,
    "PUT /v1/operator/autopilot/configuration {}": NOBODY,
}
RIGHTS = {line: allowed for line, allowed in RIGHTS.items() if releases.has(VERSION, line.split()[1])}
# Consul answers these, and leaves out what the token may not read.
LISTS = ["GET /v1/kv/?recurse ", "GET /v1/kv/?keys ", txn("get", KEY), txn("get-tree", "consul"), "GET /v1/query "]
LISTS += [txn("get-tree", key[0]) for key in CLOSED]
# Other requests whose answers could have a secret.
DETOURS = [
    f"GET /v1/kv/{KEY}?raw ",
    f"GET /v1/query/{QUERY_NAME}/execute ",
    f"GET /v1/query/{QUERY_NAME}/explain ",
    "GET /v1/agent/metrics?format=prometheus ",
    "GET /debug/pprof/cmdline ",
    "GET /debug/pprof/goroutine?debug=2 ",
]
