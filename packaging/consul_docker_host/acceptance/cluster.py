"""Make the two test hosts a cluster: by `init` and `join`, or with throwaway secrets at the paths of the settings."""

from consul_docker_host.acceptance import provision
from consul_docker_host.acceptance.host import TOKEN_HEADER, WORK, InstalledHost, members, on_each
from consul_docker_host.acceptance.provision import eventually
from consul_docker_host.core.workspace import PROJECT
lazy from host_program.settings import membership

# `init` and `join` wait longer for a host that does not work, and `check` then has the cause.
COMMAND_SECONDS = 30.0
# Both run `apply`, which waits so long for an application that it has started.
APPLICATIONS_SECONDS = 60.0
LOG, CODE = f"{WORK}/command.log", f"{WORK}/command.code"


def form(server: InstalledHost) -> None:
    """Start the cluster, and wait until each host resolves the server's name."""
    clients = members(server)[1:]
    if not server.subject.is_init:
        provision.start(server)
        for client in clients:
            _join_by_address(server, client)
            provision.await_server_name(client)
        return
    provision.start_name_server(server)
    on_each(server, provision.use_daemon_dns)
    # The client joins while `init` still checks the server.
    _begin(server, "init")
    record, forming = (membership.path(name) for name in (membership.RECORD, membership.FORMING))
    _await(server, "init", enough=f"-e {record} -a ! -e {forming}")
    provision.await_server_name(server)
    for client in clients:
        client.put(f"{WORK}/join.token", server.output([PROJECT, "token"]), mode=0o600)
        _begin(client, f"join {WORK}/join.token")
    use_management_token(server)
    _await(server, "init")
    for client in clients:
        _await(client, "join")
        provision.await_server_name(client)


def use_management_token(server: InstalledHost) -> None:
    """Let `api` on each host use the present management token of a cluster of `init`."""
    token = server.file(membership.path(membership.MANAGEMENT_TOKEN)).text.strip()
    on_each(server, lambda host: host.put(TOKEN_HEADER, f"X-Consul-Token: {token}\n", mode=0o600))


def _begin(host: InstalledHost, command: str) -> None:
    host.run(["setsid", "--fork", "sh", "-c", f"exec >{LOG} 2>&1; {PROJECT} {command}; echo $? >{CODE}"])


def _await(host: InstalledHost, command: str, enough: str = "") -> None:
    """Wait until the command has ended well, or until the expression ``enough`` of test(1) is true."""
    seconds = COMMAND_SECONDS + (APPLICATIONS_SECONDS if host.subject.applications else 0)
    try:
        host.wait_until(f"test -s {CODE}" + (enough and f" -o {enough}"), seconds)
    except AssertionError:
        raise AssertionError(f"{host.name}: {PROJECT} {command} does not get a working host") from None
    if host.run(["cat", CODE], check=False).stdout.strip() not in {"", "0"}:
        raise AssertionError(f"{host.name}: {PROJECT} {command} has failed: {host.output(['tail', '-n', '1', LOG])}")


def _join_by_address(server: InstalledHost, client: InstalledHost) -> None:
    secrets = {path: server.file(path).text for path in provision.secret_files(server.settings)}
    if secrets:
        provision.write_secrets(client, secrets)
    client.put(TOKEN_HEADER, server.file(TOKEN_HEADER).text, mode=0o600)
    # Only now: an agent that finds no server tries again after half a minute.
    provision.write_host_keys(client, joining=provision.host_address(server.settings))
    client.run([PROJECT, "apply"], check=False, seconds=provision.APPLY_SECONDS)
    provision.use_daemon_dns(client)
    eventually(client, lambda: client.api("/v1/status/leader"), "the client joins the server", COMMAND_SECONDS)


def description(server: InstalledHost) -> str:
    """Return what the cluster is, and which settings its hosts replace."""
    subject = server.subject
    if subject.is_init:
        kind = "a server of init and a client that has joined it"
    else:
        hosts = "a server and a client" if subject.client else "one server"
        kind = f"{hosts} without init, because of {subject.other_cluster or 'the settings'}; any secret is a throwaway"
    keys = {host.name: provision.keys_of(host, provision.host_address(host.settings)) for host in members(server)}
    shown = {name: " ".join(f"{key}={value}" for key, value in own.items()) for name, own in keys.items() if own}
    return "; ".join((kind, *(f"replaced on the {name}: {text}" for name, text in shown.items())))
