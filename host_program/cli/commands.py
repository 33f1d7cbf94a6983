"""List the commands with their options, for the command line, its help, and the completion of shells.

The builder makes the manual and the completion from this table.
"""

from __future__ import annotations

from typing import NamedTuple

# Monitoring plugins exit with 3 if they could not check, and so does every usage error.
USAGE = 3


class Word(NamedTuple):
    """An option or an action of a command: its name, what it does, and the name of its value if it takes one."""

    name: str
    meaning: str
    value: str = ""
    is_repeated: bool = False


class Command(NamedTuple):
    """A command: its module and function, one line for the list, its words, and the rest of its help.

    ``hidden`` are words that only this package's scripts use. Unless it ``takes_several``, a command takes one word at
    most. Its function gets the options and the ``operand`` by their names; ``operand_count`` is argparse's nargs.
    """

    target: str
    summary: str = ""
    words: tuple[Word, ...] = ()
    hidden: tuple[str, ...] = ()
    is_word_needed: bool = False
    takes_several: bool = False
    operand: str = ""
    operand_count: str | None = None
    usage: str = ""
    details: str = ""

    @property
    def synopsis(self) -> str:
        """What follows the command's name in its usage."""
        names = [word.name for word in self.words]
        if self.usage or not names:
            return self.usage
        return "|".join(names) if self.is_word_needed else f"[{' | '.join(names)}]"


OPTIONS = (
    Word("--help", "Print this help"),
    Word("--version", "Print the version"),
)
YES = Word("--yes", "Do not ask for a confirmation")
NO_APPLY = Word("--no-apply", "Only write the file, as in an image or a script")
COMMANDS = {
    "init": Command(
        target="cli.join:init",
        summary="Start a new cluster with encryption and ACLs on this host",
        details="""
This host becomes the first server. The gossip key, the CA and the tokens are
created in /etc/consul-docker-host/cluster. Set DATACENTER, NODE_NAME, HOST_IP
or HOST_INTERFACE before, if the defaults do not fit. Running it again replaces
no secret.""",
    ),
    "token": Command(
        target="cli.token:main",
        summary="Print a token with which hosts join this server's cluster",
        words=(
            Word("--server", "Make a token for servers, which gives all rights"),
            Word("--ttl", "Let it expire after TIME, such as 30m, 7d or never (default: 24h)", "TIME"),
            Word("--list", "List the valid tokens, without their secrets"),
            Word("--revoke", "Revoke a token; hosts that have joined with it stay", "ID"),
        ),
        takes_several=True,
        usage="[OPTIONS]",
        details="""
Any number of hosts can join with one token. Keep it secret, also after it has
expired: it contains the gossip key.""",
    ),
    "join": Command(
        target="cli.join:join",
        summary="Join a cluster with a token, as a client or a server",
        takes_several=True,
        operand="sources",
        operand_count="*",
        usage="[- | FILE]",
        details="""
It reads the token from FILE, or with - from standard input or a prompt. Without
an argument it uses JOIN_TOKEN_FILE or JOIN_TOKEN_COMMAND, if one is set.
If the cluster does not accept the token, this host is unchanged. On a member it
takes the cluster's secrets, if a rotation or a restore has changed them.""",
    ),
    "rotate": Command(
        target="cli.cluster:rotate",
        summary="Replace the cluster's gossip key and tokens, on a server",
        words=(
            Word("--expel", "Remove a client that is cut off the network, and its secrets", "NODE", True),
            Word("--finish", "Retire the old secrets, and make a backup"),
            Word("--force", "Go on without members that are down or have the old secrets"),
        ),
        takes_several=True,
        usage="[OPTIONS]",
        details="""
After rotate, give each other member a new token with join, or replace it if it
is DISPOSABLE. Then run rotate --finish. Each step can be repeated. Earlier join
tokens stop working at once.""",
    ),
    "leave": Command(
        target="cli.cluster:leave",
        summary="Take this host out of its cluster for good",
        words=(YES,),
        details="""
A server leaves only if the others keep their quorum. The last server, or one
without a leader, asks first. Data and secrets are moved aside, and the keys of
the settings that would rejoin are reset. The host can then init or join again.""",
    ),
    "status": Command(
        target="cli.status:main",
        summary="Show this host, its units, its cluster and its services",
    ),
    "check": Command(
        target="cli.check:main",
        summary="Check the whole set-up: what is broken, why, and how to fix it",
        words=(
            Word("--json", "Print the report as JSON"),
            Word("--prometheus", "Write FILE for node_exporter's textfile collector", "FILE"),
        ),
        takes_several=True,
        usage="[OPTIONS]",
        details="""
Exit codes:
  0  all items are ok
  1  an item has a warning, is starting or is stopping
  2  an item is broken
  3  usage error, or no check could run""",
    ),
    "config": Command(
        target="cli.config:main",
        summary="Print every setting in effect, and where it is set",
        words=(Word("--json", "Print the settings as JSON"),),
        details="""
Sources: built in, FILE:LINE, a flag of Consul's unit, or the running agent.
The values of secrets are hidden.""",
    ),
    "plan": Command(
        target="cli.plan:main",
        summary="Print what is on this host, and what apply would change",
        words=(Word("--json", "Print the plan as JSON"), Word("--brief", "Print only a few lines")),
        details="""
It changes nothing.""",
    ),
    "set": Command(
        target="cli.set:set_keys",
        summary="Set keys in /etc/default/consul-docker-host, and apply them",
        words=(NO_APPLY,),
        takes_several=True,
        operand="words",
        operand_count="+",
        usage="[--no-apply] KEY=VALUE...",
        details="""
It keeps comments and other lines. If a value is invalid, it changes nothing and
exits with 3; otherwise it exits as apply does. Keys: man 5 consul-docker-host""",
    ),
    "unset": Command(
        target="cli.set:unset_keys",
        summary="Remove keys from /etc/default/consul-docker-host, and apply",
        words=(NO_APPLY,),
        takes_several=True,
        operand="words",
        operand_count="+",
        usage="[--no-apply] KEY...",
    ),
    "apply": Command(
        target="cli.apply:main",
        summary="Apply /etc/default/consul-docker-host, and restart what changed",
        words=(
            Word("--render", "Only write the files below /run"),
            Word("--start-empty", "Let an application start without its former data", "NAME"),
            Word("--accept-data", "Publish an application with the data that it has now", "NAME"),
        ),
        hidden=("--package", "--upgrade"),
        takes_several=True,
        usage="[--render | --start-empty NAME | --accept-data NAME]",
        details="""
It returns when a restarted Consul answers again, or after 60 s.
Docker is never restarted.""",
    ),
    "backup": Command(
        target="cli.cluster:backup",
        summary="Save the cluster's data and secrets, on a server",
        takes_several=True,
        operand="file",
        operand_count="?",
        usage="[FILE]",
        details="""
It writes one verified tar.gz that only root can read; without FILE, into
BACKUP_DIR. Without a leader it saves what this server has.""",
    ),
    "restore": Command(
        target="cli.cluster:restore",
        summary="Restore a cluster from a backup, also on a new host",
        words=(YES,),
        takes_several=True,
        operand="file",
        usage="FILE [--yes]",
        details="""
On a server of the same cluster it replaces all data, after a confirmation and
a backup of that data into BACKUP_DIR.
A host that is in no cluster becomes the only server, and the clients that still
run come back. A new host first stops the applications that keep data, or that
the backup's server did not run, and sets APPLICATIONS to the others.
A damaged backup, or one of another cluster, changes nothing.""",
    ),
    "recover": Command(
        target="cli.cluster:recover",
        summary="Make a cluster that has lost its quorum work again",
        words=(YES,),
        details="""
Run it on the surviving server, if the others are lost for good. After a
confirmation and a copy of its data, it becomes the only server.""",
    ),
    "consul": Command(
        target="consul.admin.command:main",
        summary="Run a Consul command that is blocked for others, such as keyring",
        takes_several=True,
        usage="COMMAND [ARGUMENTS]",
        details="""
A command that is not blocked goes to this host's agent. A blocked one needs
root, and goes through a temporary second agent. Blocked without ACLs:
  acl bootstrap, config, connect ca, force-leave, intention, join, keyring,
  peering, snapshot, and parts of operator
With @FILE in place of a key, keyring reads it from the file.
A blocked monitor follows the journal. leave takes the agent out of its cluster
and stops it, unless the cluster would lose its quorum.""",
    ),
    "services": Command(
        target="cli.services:main",
        summary="Show this host's containers as services, or the whole cluster's",
        words=(
            Word("--all", "List the instances on all hosts, of every service or of NAME"),
            Word("--json", "Print the services as JSON"),
        ),
        takes_several=True,
        operand="name",
        operand_count="?",
        usage="[--json] [--all [NAME]]",
        details="""
Without --all it also shows what is not published, and why. With --all it shows
the output of each instance's worst failing check, and exits with 1 if NAME has
no instance.""",
    ),
    "drain": Command(
        target="cli.drain:drain",
        summary="Take this host or some containers out of DNS",
        words=(YES, Word("--json", "Print the result as JSON")),
        takes_several=True,
        operand="containers",
        operand_count="*",
        usage="[OPTIONS] [CONTAINER...]",
        details="""
It returns when the catalog shows it and DRAIN_SECONDS have passed. It asks
before it removes the last healthy instance of a service. A server also hands
over its leadership, and says whether the quorum survives its reboot.
A host stays drained until undrain, a container until undrain or its end.""",
    ),
    "undrain": Command(
        target="cli.drain:undrain",
        summary="Put what drain has taken out back into DNS",
        words=(Word("--json", "Print the result as JSON"),),
        takes_several=True,
        operand="containers",
        operand_count="*",
        usage="[--json] [CONTAINER...]",
        details="""
Without a container it undrains the host and all its containers. A maintenance
that somebody else has set stays.""",
    ),
    "forget": Command(
        target="containers.registrar.forget:main",
        summary="Remove the services of a stopped registrar from Consul",
        details="""
The registrar keeps its services in Consul when it is stopped, because the
containers still run. At its next start it registers them again.""",
    ),
    "env": Command(
        target="cli.env:main",
        summary="Print Consul's environment variables, for eval",
        words=(
            Word("--docker", "Print them as options of `docker run`"),
            Word("--compose", "Print them as keys of a Compose service"),
            Word("--nomad", "Print the dns block for the network of a Nomad job"),
        ),
    ),
    "docker-dns": Command(
        target="containers.docker_dns:main",
        summary="Make all Docker containers use this host's DNS",
        words=(
            Word("on", "Add its address to Docker's daemon.json, for containers without --dns"),
            Word("off", "Restore Docker's daemon.json"),
            Word("status", "Print on or off"),
        ),
        hidden=("new", "remove"),
        is_word_needed=True,
    ),
    "docker-bind": Command(
        target="containers.docker_bind:main",
        summary="Make Docker publish ports only at this host's cluster address",
        words=(
            Word("on", "Make it the default in Docker's daemon.json, for all bridge networks"),
            Word("off", "Remove those keys"),
            Word("status", "Print off, or on with the address"),
        ),
        is_word_needed=True,
        details="""
Restart Docker afterwards, and recreate the networks that it names. It also sets
net.ipv4.ip_nonlocal_bind, so that containers start before a VPN is up.
Removing the package leaves it on.""",
    ),
    "podman-dns": Command(
        target="containers.podman_dns:main",
        summary="Make all Podman containers use this host's DNS",
        words=(
            Word("on", "Add a file in containers.conf.d, for containers without --dns"),
            Word("off", "Remove that file"),
            Word("status", "Print on or off"),
        ),
        hidden=("remove",),
        is_word_needed=True,
    ),
}
# Commands for this package's scripts have no help, and they may change in any version. They get their
# arguments as a list, because a boot runs many of them, and importing argparse takes time.
INTERNAL = {
    "advertise": Command("cli.internal:print_advertised_address"),
    "application": Command("applications.command:main", takes_several=True),
    "block-list": Command("consul.admin.block_list:main"),
    "catch-up": Command("consul.restarting.catching_up:main"),
    "cut-off": Command("firewall.firewall_block:main", hidden=("--first",)),
    "deploy": Command("cli.deploy:main"),
    "failed-units": Command("cli.failed_units:main"),
    "failing": Command("applications.failing:main", takes_several=True),
    "discard-keyring": Command("cli.consul:discard_keyring"),
    "dnsmasq": Command("cli.dns:dnsmasq", takes_several=True),
    "forwarder": Command("dns.forwarder:main"),
    "guard": Command("cli.firewall:guard", takes_several=True),
    "join-unattended": Command("cli.join:join_unattended"),
    "metrics": Command("cli.check:refresh_metrics"),
    "next-step": Command("cli.internal:print_next_step"),
    "prepare-boot": Command("next_boot:main"),
    "resolver": Command("cli.dns:resolver", takes_several=True),
    "watch": Command("cli.firewall:watch"),
    "restart-consul": Command("cli.consul:restart", hidden=("--give-back", "--rolling")),
    "registrar": Command("cli.internal:run_registrar"),
    "registrator-missed": Command("containers.registrar.image:decide"),
    "registrator-token": Command("cli.consul:registrator_token"),
    "render-consul": Command("cli.consul:render", hidden=("--now", "--render")),
    "scheduled-backup": Command("cluster.backups:main"),
    "selected-address": Command("cli.internal:print_selected_address"),
    "shell-settings": Command("cli.internal:print_settings"),
    "suspend-checks": Command("containers.registrar.forget:suspend_checks"),
    "upkeep": Command("cluster.upkeep:main"),
    "withdraw": Command(
        "containers.registrar.forget:withdraw", hidden=("--docker-stops", "--docker-restarts", "--docker-ended")
    ),
}
