"""What a container may do with Consul's API at each level of consul.access, and what it really can."""

from dataclasses import dataclass
from enum import StrEnum

from consul_docker_host.acceptance.host import CONTAINER, CURL, TOKEN_HEADER, InstalledHost

KEY = "/v1/kv/cdh-test"
SERVICE = "cdh-test-access"


class Answer(StrEnum):
    """What becomes of a request."""

    ALLOWED = "allowed"
    REFUSED = "refused"
    UNREACHABLE = "unreachable"


@dataclass(frozen=True, slots=True, kw_only=True)
class Request:
    """A request of a container.

    ``is_blocked``: it is on the list of blocked endpoints. ``is_management``: with ACLs it always needs a token.
    """

    name: str
    method: str
    path: str
    body: str = ""
    is_blocked: bool = False
    is_management: bool = False


REQUESTS = (
    Request(name="read-key", method="GET", path=KEY),
    Request(name="write-key", method="PUT", path=KEY, body="1"),
    Request(name="register-service", method="PUT", path="/v1/agent/service/register", body=f'{{"Name":"{SERVICE}"}}'),
    Request(name="take-snapshot", method="GET", path="/v1/snapshot", is_blocked=True, is_management=True),
    Request(
        name="change-catalog",
        method="PUT",
        path="/v1/catalog/deregister",
        body='{"Node":"cdh-test-nobody"}',
        is_blocked=True,
    ),
)


def promised(request: Request, *, level: str, acl: str, has_token: bool, is_init: bool = False) -> Answer:
    """Return what docs/concepts/security.md promises; ``has_token``: the container sends the management token."""
    level = level or ("keys" if is_init else "open")
    if level == "keys":
        if is_init and not has_token:
            return Answer.ALLOWED if request.path == KEY else Answer.REFUSED
        # Only the ACLs of `init` can enforce it.
        level = "open" if is_init else "read"
    if level == "dns":
        return Answer.UNREACHABLE
    if is_init and not has_token:
        # The agent's default token has the rights of the level, and at most those of "open".
        return promised(request, level="read" if level == "read" else "open", acl="off", has_token=False)
    is_refused = (
        (level == "read" and request.method != "GET")
        # ACLs that deny by default replace the list.
        or (request.is_blocked and level != "full" and acl != "deny")
        or (not has_token and (acl == "deny" or (acl == "allow" and request.is_management)))
    )
    return Answer.REFUSED if is_refused else Answer.ALLOWED


def attempt(host: InstalledHost, request: Request, *, has_token: bool) -> str:
    """Send a request from the container; return an Answer, or the status if it is none of them."""
    url = f"http://{host.subject.link_address}:{host.subject.consul['ports']['http']}{request.path}"
    words = [*CURL, "--output", "/dev/null", "--write-out", "%{http_code}", "--request", request.method, url]
    words += ["--data", request.body] if request.body else []
    if has_token:
        words += ["--header", f"@{TOKEN_HEADER}"]
        if host.subject.is_deb:
            # The program and its token stay on the host, and only the network is the container's.
            pid = host.output(["docker", "inspect", "--format", "{{.State.Pid}}", CONTAINER])
            return _answer(host.run(["nsenter", "--net", "--target", pid, *words], check=False).stdout)
    status = host.in_container(words, check=False).stdout
    # A client passes the server's refusal of a snapshot on as an error, whose text varies. The server must say 403.
    is_passed_on = status == "500" and host.role == "client" and request.is_management and not has_token
    return Answer.REFUSED if is_passed_on else _answer(status)


def _answer(status: str) -> str:
    return {"200": Answer.ALLOWED, "403": Answer.REFUSED, "000": Answer.UNREACHABLE}.get(status, f"status {status!r}")
