"""Replace the gossip key and the tokens of a fleet's clusters by the hosts' own commands, `rotate` and `join`.

The cluster keeps the state of a rotation, so a run that has stopped is resumed by the next one.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from pyinfra.context import host

from pyinfra_deploy.clusters.cluster import NoTokenError, entry_for, invited, members_of
from pyinfra_deploy.inventory.data import Hosts
from pyinfra_deploy.inventory.instructions import Entry, Instructions, instructions_in, with_instructions
from pyinfra_deploy.outcome import DeployStoppedError
from pyinfra_deploy.planning.waves import by_datacenter
from pyinfra_deploy.remote.agent import read_api
from pyinfra_deploy.remote.questions import ask_script
from pyinfra_deploy.remote.script import printable
from pyinfra_deploy.ssh.session import Tell, ask, first_answer, names_of

NAMING_KEYS = ("ssh_hostname", "cdh_node_name", "cdh_host_ip")


@dataclass(kw_only=True)
class Rotation:
    """One run over all hosts of an inventory; ``left_out`` has the reason for each that has not got the new secrets."""

    hosts: Hosts
    expel: Sequence[str]
    is_forced: bool
    tell: Tell
    say: Callable[[str], None]
    left_out: dict[str, str] = field(default_factory=dict)

    def run(self) -> None:
        """Rotate each cluster; raise DeployStoppedError at the first one that cannot be finished."""
        clusters = by_datacenter(self.hosts).values()
        if self.expel and len(clusters) > 1:
            raise DeployStoppedError(
                "--expel needs an inventory of one datacenter, because node names are those of one"
            )
        for group in clusters:
            entry = self.entry_of(group)
            server = {entry.servers[0]: group[entry.servers[0]]}
            self.refuse_expelled(group, server)
            force = ["--force"] if self.is_forced else []
            self.on_server(server, "make new secrets", *(f"--expel={name}" for name in self.expel), *force)
            told = Instructions(entry=entry)
            self.hand_out({name: with_instructions(data, told) for name, data in group.items()}, server)
            self.on_server(server, "retire the old secrets", "--finish", *force)

    def entry_of(self, group: Hosts) -> Entry:
        """Return the cluster and its servers; unless forced, every permanent host must answer and be a member."""
        self.tell("", "ask all hosts for their cluster")
        servers, clients = members_of(group, "server"), members_of(group, "client")
        self.tell("", "")
        entry = entry_for(group, servers, clients)
        if entry.is_new or not entry.cluster:
            raise DeployStoppedError("no server of the inventory answers that it is in a cluster of init")
        for name, member in {**servers, **clients}.items():
            if member is None or member.cluster != entry.cluster:
                self.left_out[name] = f"is not in the cluster of {entry.servers[0]}" if member else "does not answer"
        disposable = {name for name in clients if group[name].get("cdh_disposable") == "yes"}
        if any(name in self.left_out and name not in disposable for name in group) and not self.is_forced:
            raise DeployStoppedError("nothing is changed; correct the above or the inventory, or add --force")
        return entry

    def refuse_expelled(self, group: Hosts, server: Hosts) -> None:
        """Stop if the inventory has a node that is to be expelled, because ssh would give it the new secrets."""
        if not self.expel:
            return
        members = first_answer(server, lambda: read_api("agent/members")[0])
        if not members:
            reason = f"{next(iter(server))} does not list the cluster's members; run consul-docker-host check there"
            raise DeployStoppedError(f"nothing is changed, because {reason}")
        signs = {*self.expel, *(each["Addr"] for each in members if each["Name"] in self.expel)}
        for name, data in group.items():
            if signs & {name, name.partition(".")[0], *(data.get(key) for key in NAMING_KEYS)}:
                raise DeployStoppedError(
                    f"nothing is changed; remove {name} from the inventory, because it is expelled"
                )

    def on_server(self, server: Hosts, step: str, *options: str) -> None:
        """Run `rotate` on one server, and print what it says, except its instructions for a rotation by hand."""
        (name,) = server
        self.say(f"== {step}, on {name}")
        is_ok, lines = self.run_on(server, step, ("rotate", *options), lambda _: "")[name]
        if not is_ok:
            raise DeployStoppedError(f"{name}: {lines[-1]}")
        for line in lines:
            if line.startswith(("The cluster accepts", "Give the new")) and "--finish" not in options:
                break
            self.say(line)

    def hand_out(self, group: Hosts, server: Hosts) -> None:
        """Give every other member a join token: the servers one at a time, and then all clients."""
        chosen = {name: data for name, data in group.items() if name not in {*server, *self.left_out}}
        try:
            with invited(chosen, group, self.say) as hosts:
                for names in filter(None, (*([name] for name in names_of(hosts, "server")), names_of(hosts, "client"))):
                    wave = {name: hosts[name] for name in names}
                    results = self.run_on(wave, "take the new secrets", ("join", "-"), _token_of)
                    for name, (is_ok, lines) in results.items():
                        # `join` also fails for an item of the check. The server knows who has the secrets.
                        self.tell(name, "ok" if is_ok else f"unhealthy: {lines[-1]}")
        except NoTokenError as error:
            raise DeployStoppedError(str(error)) from None

    def run_on(
        self, hosts: Hosts, step: str, words: Sequence[str], stdin: Callable[[Mapping[str, Any]], str]
    ) -> dict[str, tuple[bool, list[str]]]:
        """Run the host's command on all these hosts, and return its success and its lines for each."""

        def run() -> tuple[bool, list[str]] | None:
            self.tell(host.name, step)
            output = ask_script("outcome.sh", *words, stdin=stdin(hosts[host.name]))
            self.tell(host.name, "")
            if not output:
                return None
            *lines, code = map(printable, output)
            return code == "0", lines or [f"exit code {code}"]

        answers, faults = ask(hosts, run)
        reasons = {each.host: each.reason for each in faults}
        return {name: answers.get(name) or (False, [reasons.get(name) or "gives no answer"]) for name in hosts}


def _token_of(data: Mapping[str, Any]) -> str:
    """Return the join token that was made for a host."""
    entry = instructions_in(data).entry
    return entry.token if entry else ""
