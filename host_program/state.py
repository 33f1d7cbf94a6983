"""List every state file of a host, with who writes it and what it says.

Files below /var/lib outlive a boot and an upgrade, so a new name or format needs a migration. Those below /run last
until the next boot, but an upgrade finds them too. Shell scripts and units test some of both directly.
"""

from __future__ import annotations

import contextlib
import json
import os
from collections.abc import Callable
from typing import Any

from host_program.system.files import SUFFIX, Prefixed, matching, read_text

RUN = "/run/consul-docker-host"
STATE = "/var/lib/consul-docker-host"
# Who writes each file, by its path: a subpackage, a shell script, or "package" for the maintainer scripts.
WRITERS: dict[str, str] = {}


class StateFile(str):
    """The path of a state file or directory, without the host's prefix."""

    __slots__ = ()

    def exists(self, host: Prefixed) -> bool:
        """Return whether the host has it."""
        return os.path.exists(host.path(self))

    def read(self, host: Prefixed) -> str:
        """Return its text; empty if it is missing."""
        return read_text(host.path(self))

    def read_object(self, host: Prefixed) -> dict[str, Any]:
        """Return its JSON object; empty if it is missing or damaged."""
        try:
            return dict(json.loads(self.read(host)))
        except (ValueError, TypeError):
            return {}

    def remove(self, host: Prefixed) -> None:
        """Remove it if it exists."""
        with contextlib.suppress(FileNotFoundError):
            os.unlink(host.path(self))

    def remove_unfinished(self, host: Prefixed) -> None:
        """Remove the temporary files that a killed writer has left beside it; nobody may be writing it now."""
        for path in matching(host, f"{self}{SUFFIX}*"):
            StateFile(path).remove(host)


def _stored(name: str, writer: str) -> StateFile:
    WRITERS[f"{STATE}/{name}"] = writer
    return StateFile(f"{STATE}/{name}")


def _runtime(name: str, writer: str) -> StateFile:
    WRITERS[f"{RUN}/{name}"] = writer
    return StateFile(f"{RUN}/{name}")


def _named(directory: str, ending: str) -> Callable[[str], StateFile]:
    return lambda name: StateFile(f"{directory}/{name}{ending}")


# What the installation found on the host.
EXISTING_CONSUL = _stored("living-consul", "package")  # marker: Consul ran before the package
OTHER_AGENT = _stored("other-agent", "package")  # marker: another unit runs Consul, so consul.service is not started
OTHER_REGISTRAR = _stored("other-registrar", "package")  # the program that registers containers in place of ours
CLOSED_BEFORE = _stored("closed-before", "package")  # marker: no container reached the pre-existing Consul's API
UPSTREAM_FALLBACK = _stored("site-names", "package")  # marker: the site's servers answer .consul until the agent joins
DNSMASQ_EVERYWHERE = _stored("dnsmasq-everywhere", "package")  # marker: dnsmasq served this host before the package
DNSMASQ_OFF = _stored("dnsmasq-off", "package")  # marker: dnsmasq was switched off, and would serve DHCP

# For a key of the settings: the default of an earlier release, which this host keeps (settings/former.py).
FORMER_CHOICE = _named(_stored("former-choices", "settings"), "")

# Steps of the package manager and of an image build.
CONFFILES_BEFORE = _stored("before", "package")  # directory: the administrator's files in the place of ours
KEPT_AT_SYMLINKS = _stored("kept-at-symlinks", "package")  # during an installation: the host's files to put back
REMOVED_OVERLAY = _stored("overlay.removed", "package")  # the overlay's conffiles that a removal of the deb has left
CONFFILES_EDITED = _stored("edited", "package")  # directory: edited conffiles during an upgrade
DROPPED = _stored("dropped", "package")  # directory: conffiles that an upgrade has taken away, while dpkg lists them
DROPPED_EDITED = _stored("dropped-edited", "package")  # the edited files that the package no longer has
FORMER_OVERLAY = _runtime("overlay.former", "package")  # during an upgrade: the former overlay's list and units
FORMER_DEFAULTS = _runtime("defaults.former", "package")  # and the former built-in values
TAKEN_OVER = _stored("taken-over", "package")  # marker: a standalone snippet is being replaced
SERVED_CONSUL = _stored("served-consul", "package")  # marker: Consul ran when the package was removed
ENABLE_DUE = _stored("enable-due", "package")  # marker: rpm has not enabled the target again yet
PRESET_DUE = _stored("preset-due", "package")  # marker: rpm has not enabled the target yet
UPGRADE_DUE = _stored("upgrade-due", "package")  # marker: rpm has not applied the upgrade yet
SELINUX_POLICY = _stored("policy.cil", "package")  # the module that is loaded
PRELOAD = _stored("preload", "image")  # directory: container images for the first boot
REMOVED = _runtime("removed", "package")  # marker: the package is being removed

# The address and the environment.
OTHER_LINK = _stored("other-link", "link")  # our interface, where the administrator has one of the usual name
ON_LOOPBACK = _stored("on-loopback", "link")  # marker: the address is on the loopback interface
LINK_MADE = _runtime("link-made", "link")  # marker: we created the interface
ADDRESS_MADE = _runtime("address-made", "link")  # marker: we added the address
ENVIRONMENT_MADE = _stored("environment-made", "environment")  # marker: we created /etc/environment
API_ELSEWHERE = _stored("api-elsewhere", "environment")  # why CONSUL_HTTP_ADDR would lead away from Consul

# Applying the settings.
SAVED_SETTINGS = _stored("settings.env", "reconcile")  # the last applied settings, for shell scripts without Python
SETTINGS_LOCK = _runtime("settings.lock", "cli")  # held while `set` edits the file
RESTART_LOCK = _runtime("lock", "restarts")
CONSUL_STARTED = _runtime("consul.started", "restarts")  # checksum of all that Consul has read at its start
CONSUL_OURS_STARTED = _runtime("consul-ours.started", "restarts")  # the same of our files alone
CONSUL_RELOADED = _runtime("consul-reload.started", "restarts")  # the same of what a reload reads again
CONSUL_FILES_RELOADED = _runtime("consul-files.reloaded", "consul")  # as CONSUL_STARTED, at an upgrade's reload
CONSUL_SETTINGS = _runtime("consul-settings.started", "consul")  # its keys that need a restart, as it has read them
DNSMASQ_STARTED = _runtime("dnsmasq.started", "restarts")
REGISTRAR_STARTED = _runtime("registrator.started", "restarts")

# A start without Python.
SAVED = _stored("rendered", "boot")  # directory: a copy of Consul's and dnsmasq's files below /run
FORMER_DNS_SAVED = _stored("dns", "package")  # directory of 0.2 and 0.3, which an upgrade moves into SAVED
FORMER_NEXT_BOOT = _stored("boot", "package")  # directory of 0.3, which an upgrade removes
NEXT_BOOT = _stored("quick-boot", "boot")  # what that copy depends on, with checksums, for shell/saved.sh
BOOTED = _runtime("booted", "boot")  # marker: multi-user.target was reached

# Consul.
CONSUL_BELOW = _runtime("base.d", "consul")  # directory: what the administrator's files override
CONSUL_ABOVE = _runtime("consul.d", "consul")  # directory: what overrides them
CONSUL_TLS = _runtime("tls", "consul")  # directory: copies of the certificates
CONSUL_COMPLETE = _runtime("consul.whole", "consul")  # marker: these three are complete
CONSUL_LOCK = _runtime("render.lock", "consul")
CONSUL_SERVERS = _runtime("consul.servers", "consul")  # dnsmasq's lines for Consul's domains, where they are unusual
CONSUL_SERVERS_SAVED = _stored("consul.servers", "consul")
CONSUL_ADDRESS = _stored("consul.address", "consul")  # the advertised address of the last start
CONSUL_IDENTITY = _stored("identity.json", "consul")  # the machine, name and address of the last start
CONSUL_VERSION = _stored("consul.version", "consul")  # the version of Consul's program
CONSUL_RESTART = _runtime("consul-restart", "consul")  # why a restart waits, or what prevents it
# The client has lost its servers; whether it was restarted for that.
CONSUL_OUTAGE = _runtime("consul-outage", "consul")
CACHE_BYPASS = _runtime("consul.d/transient-cache.json", "consul")  # no part of a rendering: turns the DNS cache off
RECOVERY_TOKEN = _runtime("consul.d/transient-token.json", "consul")  # no part of one either: lets the client rejoin
LAST_ACCESS = _runtime("access", "consul")  # the last valid CONSUL_ACCESS
API_MOVED = _runtime("api-moved", "consul")  # why the API has no plain HTTP at the usual port
CLOUD_SERVERS = _runtime("cloud-servers", "consul")  # the servers that the cloud has named
CLOUD_JOIN = _runtime("cloud-join", "consul")  # directory of the agent that asks the cloud
ADMIN_AGENT = _runtime("root-agent", "consul")  # with -NUMBER: directory of a temporary agent for root
CONSUL_DATA = _stored("consul", "agent")  # directory: the data of an agent in a container
USER_MADE = _stored("user-made", "agent")  # marker: we created Consul's user

# The cluster. The membership itself is in /etc: settings/membership.py.
CLUSTER_LOCK = _runtime("cluster.lock", "cluster")  # held while a command creates, changes or removes the membership

# The firewall.
GUARD_RULES = _runtime("guard.nft", "firewall")  # the loaded rules
GUARD_RULES_SAVED = _stored("guard.nft", "firewall")  # the same for the next boot
GUARD_UNSUPPORTED = _runtime("guard-without", "firewall")  # the features that the kernel or nft lacks
GUARD_LOCK = _runtime("guard.lock", "firewall")
DOCKER_BRIDGES = _runtime("docker-bridges", "firewall")  # the bridges that Docker has named
CLUSTER_PORT_PUBLISHED = _runtime("published", "firewall")  # uptime when a container last had a port of the cluster
PRIVATE_PORTS = _named(STATE, ".ports")  # by application: the ports that other networks do not reach
PRIVATE_PORTS_SEEN = _stored("ports.seen", "firewall")  # the agent's address, and the ports that Docker has chosen
RESTRICTED_PORTS = _named(STATE, ".restricted")  # those of PRIVATE_PORTS that public addresses have never reached
MEMBERS = _stored("members.json", "firewall")  # the public addresses of the cluster's members
FIREWALL_BLOCK = _stored("cut-off", "firewall")  # how another firewall drops DNS queries, and the remedy
REFUSED_CONTAINERS = _stored("refused-containers", "firewall")  # marker: the guard rejects containers' DNS queries

# DNS.
DNSMASQ_ARGUMENTS = _runtime("dnsmasq.env", "dns")  # dnsmasq's command line, for its unit
DNSMASQ_COMPLETE = _runtime("dnsmasq.whole", "dns")  # the file of upstream servers with which that was written
DNSMASQ_BLOCKERS = _runtime("dnsmasq.limits", "dns")  # lines KIND TEXT: why the host cannot use dnsmasq
DNSMASQ_FAILURES = _runtime("dnsmasq.failures", "dns")  # uptime and number of recent failures
DNSMASQ_STOPPED = _runtime("dnsmasq.away", "dns")  # marker: resolv.conf has its own servers back
DNSMASQ_HANDOVER = _runtime("dnsmasq.handover", "dns")  # uptime since when queries are queued at port 53
DNSMASQ_HANDOVER_LOCK = _runtime("dnsmasq.handover.lock", "dns")  # held by the process that queues them
DNSMASQ_LOCK = _runtime("dnsmasq.lock", "dns")
UPSTREAM_SERVERS = _runtime("resolv.conf", "dns")  # the servers of resolv.conf without ours
FORWARDED = _runtime("forwarded", "dns")  # the forwarder's servers: see order.Servers
BYPASS = _runtime("bypass.conf", "dns")  # the servers that dnsmasq asks itself while the forwarder cannot run
STRAY_RULES = _runtime("names.nft", "dns")  # the rules of stray_queries.py
DOMAIN_SERVERS = _runtime("servers", "dns")  # dnsmasq's servers for single domains
HOSTS = _runtime("hosts", "dns")  # /etc/hosts without the names of the loopback address
LOCAL_NETWORKS_ONLY = _runtime("local-names", "dns")  # marker: the guard replaces dnsmasq's --local-service
LOOPBACK_SERVER = _stored("loopback-server", "dns")  # the unit of another DNS server at 127.0.0.1
WILDCARD_SERVER = _stored("everywhere-server", "dns")  # the unit of another DNS server at every address
WILDCARD_SERVER_SEEN = _runtime("everywhere-seen", "dns")  # uptime when it last listened
RESOLV_CONF_FIXED = _runtime("fixed", "dns")  # uptime and number of recent repairs of resolv.conf
TAILSCALE_INSISTS = _runtime("tailscale", "dns")  # marker: Tailscale keeps removing our line from resolv.conf
NETBIRD_INSISTS = _runtime("netbird", "dns")  # marker: NetBird does so
RESOLVED_RELOADED = _runtime("resolved-settings", "dns")  # uptime when resolved was last restarted for our server
RESOLVED_RESTARTED = _runtime("resolved-stub", "dns")  # the same for its stub
RESOLVER_MODE = _runtime("resolver.mode", "dns")  # how the host's resolver uses dnsmasq, for the shell scripts
CAUGHT_UP = _runtime("consul.caught-up", "dns")  # the last stop of Consul after which queries were held back
JOINED = _runtime("joined", "dns")  # written when the agent has joined, to end UPSTREAM_FALLBACK

# Containers.
DAEMON_JSON_BEFORE = _stored("daemon.json.before", "containers")  # Docker's file before we changed it
DAEMON_JSON_WRITTEN = _stored("daemon.json.written", "containers")  # what we wrote
DAEMON_JSON_NEW = _stored("daemon.json.new", "containers")  # the same while dockerd validates it
# Empty while a firewall keeps a new Docker from our DNS; then the ID of the run of Docker that has not read its file.
DOCKER_DNS_POSTPONED = _stored("docker-dns-postponed", "containers")
DOCKER_DIRECTORY_MADE = _stored("docker-made", "containers")  # marker: we created /etc/docker
REGISTRATOR_TOKEN = _runtime("registrator.env", "consul")  # the token for Registrator's container
REGISTRATOR_MISSED = _runtime("registrator-missed", "containers")  # what Registrator has not registered
REGISTRAR_METRICS = _runtime("registrar.prom", "containers")
REGISTRAR_STOPPING = _runtime("registrar-stopping.json", "containers")  # containers that were asked to stop
CONTAINER_SIGNAL = _named(_runtime("signals", "containers"), "")  # by ID: the last signal of `docker kill`, such as HUP
STORAGE_MARKS = _named(STATE, ".storage")  # by application: the storage from which it has served last
REPLACED = _stored("replaced.json", "containers")  # the hosts with outdated data, as Consul has last named them
DATA_ACCEPTED = _named(STATE, ".accepted")  # by application: the number of the replacement that was overruled
# The deploy writes these two.
DATA_ID = StateFile(f"{STATE}-data-id")  # tells this host from its replacement
DEPLOY_RECORD = StateFile(f"{STATE}-releases/revision.json")  # pyinfra_deploy/record/revision.py

# Applications.
APPLICATIONS_RUN = _runtime("applications", "applications")
# Their copies and mounted data. It is beside our own directory, which a purge deletes.
APPLICATIONS = StateFile(f"{STATE}-applications")
LEFT_DATA = StateFile(f"{APPLICATIONS}/left.json")  # volumes and directories that applications have stopped using
LEFT_DATA_LOCK = _runtime("left-data.lock", "applications")
PULLED_IMAGE = _named(f"{APPLICATIONS}/images.pulled", ".json")  # the name and the ID of an image that we have pulled
SERVED_RELEASE = StateFile(f"{APPLICATIONS}/served.json")  # the last versions with which all applications have served
SERVED_RELEASE_LOCK = _runtime("served-release.lock", "applications")

# Each application's own files, by its name. These outlive a boot.
APPLICATION_COPY = _named(APPLICATIONS, "")  # directory: the project as it runs, with the data of relative mounts
APPLICATION_COPIED = _named(APPLICATIONS, ".files")  # mode, SHA-256 and path of what the package has put there
APPLICATION_STAGED = _named(APPLICATIONS, ".staged")  # directory: the files of an update, until all are in place
APPLICATION_WAY_BACK = _named(APPLICATIONS, ".way-back")  # the last version that has served, until the new one does
APPLICATION_OVERRIDE = _named(APPLICATIONS, ".override.json")  # our labels and DNS, as a second Compose file
APPLICATION_STARTED = _named(APPLICATIONS, ".started")  # what its containers were started with; they are ours
APPLICATION_MEMORY = _named(APPLICATIONS, ".memory")  # what the next update must know, and what `check` reports
APPLICATION_WATCHED = _named(APPLICATIONS, ".watched")  # the host's other files that its containers are made of
# These last until the next boot.
APPLICATION_PREVIEW = _named(APPLICATIONS_RUN, "")  # directory: the package's version, with the host's secrets
APPLICATION_REQUESTED = _named(APPLICATIONS_RUN, ".requested")  # the fingerprint with which its unit was last started
APPLICATION_STEP = _named(APPLICATIONS_RUN, ".step")  # how far the unit has come, and what it waits for
APPLICATION_ERROR = _named(APPLICATIONS_RUN, ".error")  # why its containers were not started, and the remedy
APPLICATION_EMPTY = _named(APPLICATIONS_RUN, ".empty")  # the fingerprint that may start without its former data
APPLICATION_HELD = _named(APPLICATIONS_RUN, ".held")  # the services that the registrar keeps out of DNS
APPLICATION_DIGESTS = _named(APPLICATIONS_RUN, ".digests")  # spares `check` from reading unchanged files again
# Beside the copy and beside the preview: the directory with the package's variables and the secrets as one file.
APPLICATION_PRIVATE = ".private"
