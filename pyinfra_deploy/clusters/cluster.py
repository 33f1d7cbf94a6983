"""Decide which server starts a cluster with cdh_secure_cluster, and get the join tokens for the hosts of a wave.

Servers that ``--limit`` leaves out are asked too: only a server makes tokens, and may take the deploy's lock.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from functools import partial

from pyinfra_deploy.facts import Member, observe
from pyinfra_deploy.inventory.data import SECURE, Hosts, has_membership, role_of
from pyinfra_deploy.inventory.instructions import Entry, Instructions, instructions_in, with_instructions
from pyinfra_deploy.planning.waves import by_datacenter
from pyinfra_deploy.remote.agent import request
from pyinfra_deploy.remote.questions import ask_script
from pyinfra_deploy.ssh.advice import as_root_on
from pyinfra_deploy.ssh.session import ask, first_answer, names_of

# A token is made before its wave, and has to outlast the installation of the packages.
TOKEN_TTL = "30m"  # noqa: S105 - a time
# By host; None for one that gives no answer.
Members = Mapping[str, Member | None]


class NoTokenError(Exception):
    """No server has made a join token; the text is the reason."""


def mixed_mistakes(hosts: Hosts) -> Iterator[str]:
    """Yield a mistake for each host that could not join the secure cluster of its datacenter."""
    for group in by_datacenter(hosts).values():
        first = next((name for name, data in group.items() if data.get(SECURE)), "")
        for name, data in group.items():
            if first and not has_membership(data):
                yield f"{name}: {SECURE}: is True for {first}; all hosts of a datacenter need it"


def secure_servers(hosts: Hosts, everyone: Hosts) -> Hosts:
    """Return all servers of the secure clusters that these hosts belong to."""
    return {
        name: everyone[name]
        for datacenter, group in by_datacenter(hosts).items()
        if any(data.get(SECURE) for data in group.values())
        for name in names_of(by_datacenter(everyone)[datacenter], "server")
    }


def add_entries(hosts: Hosts, everyone: Hosts) -> None:
    """Ask the servers of each secure cluster, and add to the data of its hosts how they become members."""
    for datacenter, group in by_datacenter(hosts).items():
        if not any(data.get(SECURE) for data in group.values()):
            continue
        whole = by_datacenter(everyone)[datacenter]
        servers = members_of(whole, "server")
        entry = entry_for(group, servers, {})
        if entry.is_new and not entry.cluster:
            # Only now, because a fleet has many clients.
            entry = entry_for(group, servers, members_of(whole, "client"))
            if reason := next(_unmet_counts({name: whole[name] for name in servers}), ""):
                entry = Entry(refusal=f"no cluster is started, because {reason}")
        for name in group:
            hosts[name].update(with_instructions(hosts[name], Instructions(entry=entry)))


def members_of(hosts: Hosts, role: str) -> Members:
    """Return the memberships of the hosts of a role."""
    chosen = {name: hosts[name] for name in names_of(hosts, role)}
    answers, _ = ask(chosen, lambda: observe().member)
    return {name: answers.get(name) for name in chosen}


def entry_for(chosen: Hosts, servers: Members, clients: Members) -> Entry:
    """Return how the chosen hosts become members; a cluster is started only if no host can have one."""
    members = {name: each for name, each in servers.items() if each and each.cluster and each.role != "client"}
    if complete := {name: each.cluster for name, each in members.items() if not each.is_forming}:
        ((cluster, _),) = Counter(complete.values()).most_common(1)
        return Entry(servers=tuple(name for name in complete if complete[name] == cluster), cluster=cluster)
    reasons = [
        *([] if servers else ['the inventory has no host with cdh_role = "server"']),
        *(f"server {name} does not answer, and may have one" for name, each in servers.items() if each is None),
        *(f"--limit leaves out server {name}" for name in servers if name not in chosen),
        *(
            f"client {name} has one, without servers: check its address in the inventory; if that is right, "
            "restore the cluster's backup on a server, or let its clients leave"
            for name, each in clients.items()
            if each and each.cluster
        ),
    ]
    if reasons:
        return Entry(refusal=f"no cluster is started, because {reasons[0]}")
    # An init that was interrupted is completed.
    first = next(iter(members or servers))
    return Entry(servers=(first,), cluster=members[first].cluster if members else "", is_new=True)


def _unmet_counts(servers: Hosts) -> Iterator[str]:
    """Yield a reason for each server whose cdh_bootstrap_expect does not describe one cluster of these servers."""
    for name, data in servers.items():
        expected = str(data.get("cdh_bootstrap_expect"))
        if expected.isdecimal() and (int(expected) > len(servers) or int(expected) == 1 < len(servers)):
            remedy = f"set it to {len(servers)}, which is the number of servers in the inventory, or remove it"
            yield f"cdh_bootstrap_expect of {name} is {expected}; {remedy}"


@contextmanager
def invited(hosts: Hosts, servers: Hosts, say: Callable[[str], None]) -> Iterator[Hosts]:
    """Yield the data of these hosts with a join token, one for each cluster and role, and revoke the tokens after."""
    needs = {name: (instructions_in(data).entry or Entry(), role_of(data)) for name, data in hosts.items()}
    invitations: dict[tuple[Entry, str], Instructions] = {}
    with ExitStack() as stack:
        for entry, role in dict.fromkeys(needs.values()):
            asked = {name: servers[name] for name in entry.servers}
            token = first_answer(asked, partial(_make_token, role))
            if not token:
                remedy = f"{as_root_on(entry.servers[0], asked[entry.servers[0]])} consul-docker-host check"
                raise NoTokenError(f"no server has made a join token; for the reason, run: {remedy}")
            stack.callback(revoke, asked, token, say)
            invitations[entry, role] = Instructions(entry=replace(entry, token=token))
        yield {name: with_instructions(data, invitations[needs[name]]) for name, data in hosts.items()}


def _make_token(role: str) -> str | None:
    """Return a new join token, which is a secret; None if the current host cannot make one."""
    lines = ask_script("token.sh", "--ttl", TOKEN_TTL, *(["--server"] if role == "server" else []))
    return lines[-1] if lines else None


def revoke(servers: Hosts, token: str, say: Callable[[str], None]) -> None:
    """Revoke a join token, or say that it stays valid."""
    if not first_answer(servers, lambda: request("revoke", key=token).state == "revoked" or None):
        login = as_root_on(*next(iter(servers.items())))
        say(f"a join token could not be revoked, and expires in {TOKEN_TTL}")
        say(f"  to see it, run: {login} consul-docker-host token --list")
