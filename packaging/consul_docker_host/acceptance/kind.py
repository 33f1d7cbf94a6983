"""Decide which kind of cluster the test hosts form, and validate Consul's configuration for their roles."""

import json
import re
import tempfile
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from consul_docker_host.acceptance.consul import Consul
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import say
from consul_docker_host.package.plan import Plan
from consul_docker_host.settings.join_tokens import DECIDED, SOURCES
from consul_docker_host.verify.parsers import CONSUL_FOLDER, validate_consul

# The keys, in HCL or JSON, by which a file of Consul describes its cluster.
CLUSTER_KEY = re.compile(
    r'(?m)(?:^|[{,])\s*"?(acl|auto_config|auto_encrypt|bootstrap(?:_expect)?|datacenter|encrypt|retry_join|tls'
    r'|(?:ca|cert|key)_(?:file|path))"?\s*[=:{]'
)
# Without a key or OPEN_GOSSIP, a server would be rendered as a client.
ROLES = {
    "client": "ROLE=client\nBOOTSTRAP_EXPECT=\nOPEN_GOSSIP=yes\n",
    "server": "ROLE=server\nBOOTSTRAP_EXPECT=1\nJOIN_TOKEN_FILE=\nJOIN_TOKEN_COMMAND=\nOPEN_GOSSIP=yes\n",
}


def other_cluster(settings: Mapping[str, Any], plan: Plan) -> str:
    """Return the settings and files that describe another cluster than one of `init`; empty if there are none."""
    consul = settings["consul"]
    if any(consul[name] for name in SOURCES):
        return ""
    named = [f"consul.{name}" for name, idle in DECIDED.items() if consul[name] != idle]
    named += ["consul.retry_join"] if consul["retry_join"] else []
    # In a cluster of `init`, this level gives no more of the API than "open".
    named += ["consul.access"] if consul["access"] == "full" else []
    named += ["registrator.token_file"] if settings["registrator"]["token_file"] else []
    texts = {"consul.extra": json.dumps(consul["extra"], default=str)}
    for entry in plan.entries:
        if entry.origin and entry.path.startswith(CONSUL_FOLDER):
            texts[entry.origin] = (plan.tree / entry.path).read_text(errors="replace")
    named += [f"{found[1]} in {place}" for place, text in texts.items() if (found := CLUSTER_KEY.search(text))]
    return ", ".join(named)


def validate_roles(plan: Plan, consul: Consul, role: str) -> str:
    """Raise BuildError if Consul refuses the package for a role; ``role`` is that of the settings.

    A package for servers need not suit a client: return why it does not, or else an empty text.
    """

    def refusal(keys: str) -> str:
        with tempfile.TemporaryDirectory(prefix="cdh-test-") as folder:
            result = validate_consul(plan, consul.program, Path(folder), host_keys=keys)
        said = " ".join(result.output.replace(f"{folder}/root", "").split())
        return (said or f"exit code {result.returncode}") if result.returncode else ""

    with ThreadPoolExecutor() as pool:
        refusals = dict(zip(ROLES, pool.map(refusal, ROLES.values()), strict=True))
    for name in dict.fromkeys((role, "server")):
        if refusals[name]:
            raise BuildError(
                f"Consul {consul.version} refuses the package's configuration on a {name}: {refusals[name]}",
                hint="correct consul.extra or the overlay's etc/consul.d; a key for one role belongs on those hosts",
            )
    accepted = " and ".join(f"a {name}" for name in ROLES if not refusals[name])
    say(f"validated with Consul {consul.version}: the configuration of {accepted}")
    return refusals["client"] and f"the package is for servers, and Consul refuses it on a client: {refusals['client']}"
