"""Lock a cluster: a key in Consul's KV store that a session holds, for the restarts of servers and for deploys.

The session has no health check, because the check of an agent fails while it restarts. It ends by its TTL if its owner
dies, so the owner calls ``acquire`` again and again, both while it waits and while it holds the key.

A container that may take locks may also end or renew any session of a host's node. So with our ACLs, the session is on
a node of its own, which the policy deny-locks closes: https://developer.hashicorp.com/consul/docs/reference/acl/rule
"""

from __future__ import annotations

import binascii
import json
import re
from typing import Any, NamedTuple
from urllib.parse import quote

from host_program.consul import api
from host_program.settings import Host

SECONDS = 10.0
NOT_FOUND = 404
NODE = "consul-docker-host-locks"
UUID = re.compile("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


class RefusedError(Exception):
    """The cluster has not accepted a request: the HTTP status (0: no answer), and the answer."""

    def __init__(self, status: int, text: str) -> None:
        super().__init__(text)
        self.status = status
        self.text = text


class Holder(NamedTuple):
    """The value of a key, and the ID, name and node of the session that holds it."""

    value: str
    session: str
    name: str
    node: str


class Lock:
    """One key, asked for with a token (None: the agent's own); ``session`` is the ID of our session, if any."""

    def __init__(self, host: Host, key: str, *, token: str | None = None, session: str = "") -> None:
        self.host = host
        self.key = quote(key)
        self.token = token
        self.session = session

    def acquire(self, name: str, seconds: int, value: str, *, node: str = "") -> bool:
        """Renew the session, or create one with this name and TTL, and return whether it holds the key.

        Raise RefusedError if that is not known. Without our ACLs, the session is on ``node``. A session ends with its
        node, and autopilot removes the node of a server whose restart takes long:
        https://developer.hashicorp.com/consul/docs/manage/scale/autopilot#dead-server-cleanup
        """
        renewal = f"session/renew/{quote(self.session, safe='')}"
        status, text = self._send("PUT", renewal) if self.session else (NOT_FOUND, "")
        if status == NOT_FOUND:
            self.session = ""
            self.session = self._create(name, seconds, NODE if self._register_node() else node)
        elif status != api.OK:
            raise RefusedError(status, text)
        status, text = self._send("PUT", f"kv/{self.key}?acquire={quote(self.session, safe='')}", value)
        if status != api.OK or text.strip() not in {"true", "false"}:
            raise RefusedError(status, text)
        return text.strip() == "true"

    def release(self) -> int:
        """Destroy the session, which deletes the key if it holds it; return the HTTP status."""
        return self._send("PUT", f"session/destroy/{quote(self.session, safe='')}")[0] if self.session else api.OK

    def holder(self) -> Holder | None:
        """Return who holds the key; None if that is not known. Any program that may write keys can hold it."""
        try:
            (entry,) = json.loads(self._send("GET", f"kv/{self.key}")[1])
            value = binascii.a2b_base64(entry["Value"] or "").decode(errors="replace")
            (session,) = json.loads(self._send("GET", f"session/info/{quote(str(entry['Session']), safe='')}")[1])
            return Holder(value, str(entry["Session"]), str(session["Name"]), str(session.get("Node")))
        except (ValueError, KeyError, TypeError):
            return None

    def _register_node(self) -> bool:
        """Put NODE into the catalog, and return True; False without our ACLs, or if the operator's token may not."""
        if not self.host.has_our_acls:
            return False
        entry = {"Node": NODE, "Address": self.host.built_in.address}
        status, text = self._send("PUT", "catalog/register", json.dumps(entry))
        if status not in {api.OK, *api.REFUSED}:
            raise RefusedError(status, text)
        return status == api.OK

    def _create(self, name: str, seconds: int, node: str) -> str:
        wish: dict[str, Any] = {"Name": name, "TTL": f"{seconds}s", "LockDelay": "0s", "Behavior": "delete"}
        wish.update({"NodeChecks": [], "Node": node} if node else {"NodeChecks": []})
        status, text = self._send("PUT", "session/create", json.dumps(wish))
        if status != api.OK:
            raise RefusedError(status, text)
        try:
            session = str(json.loads(text)["ID"])
        except (ValueError, KeyError, TypeError):
            session = ""
        # It is passed on to other hosts.
        if not UUID.fullmatch(session):
            raise RefusedError(status, "the ID of the session is not a UUID")
        return session

    def _send(self, method: str, path: str, text: str = "") -> tuple[int, str]:
        status, body = api.Client(self.host, token=self.token, seconds=SECONDS).request(method, path, text.encode())
        return status, body.decode(errors="replace")
