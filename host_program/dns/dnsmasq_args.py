"""Render dnsmasq's command line: the vendor's arguments, followed by ours. What the administrator chose stays.

The order of the words never changes without need, because a running dnsmasq is restarted for each difference.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from typing import NamedTuple

from host_program import state
from host_program.dns import order, resolv_conf
from host_program.dns.dnsmasq_conf import ARGUMENTS, OUR_FILE, VARIABLE, Config, forwarded_domains
from host_program.dns.options import OPTIONS
from host_program.dns.order import Upstreams
from host_program.dns.port53 import LOOPBACK, STUBS, Port53
from host_program.settings import LIBRARY, Host
from host_program.system.chroot import is_chroot
from host_program.system.files import read_text
from host_program.system.process import run

# Stands for the upstream servers in the saved command line; shell/dns.sh puts those of the day in its place.
PLACEHOLDER = "@SERVERS@"
# dnsmasq repeats a query that a restarting Consul has missed, sooner than the client would after 5 s. A repetition
# goes to the same server.
RETRY = "--fast-dns-retry=250"
# The text of state.DNSMASQ_EVERYWHERE if nobody had configured dnsmasq: see before-installation.sh. The second one
# still serves the network, because a release up to 0.8.0 has let it.
UNCONFIGURED, LEFT_OPEN = "unconfigured", "unconfigured-open"


class Names(NamedTuple):
    """What dnsmasq forwards and answers; the texts are those of state.CONSUL_SERVERS and state.DOMAIN_SERVERS."""

    upstreams: Upstreams
    consul_servers: str
    domain_servers: str
    has_loopback_name: bool
    servers: order.Servers = order.Servers()


class Arguments(NamedTuple):
    """The words of the command line, and the same as they are saved for a start without Python.

    ``local_networks_only``: with --except-interface dnsmasq ignores --local-service and answers everybody who reaches
    it (dnsmasq(8)), so the guard must keep all but the networks of this host away.
    """

    words: list[str]
    saved: list[str]
    local_networks_only: bool


class CommandLine:
    """How dnsmasq is set up on this host, and the arguments that follow from that."""

    def __init__(self, host: Host, vendor: list[str], config: Config, port: Port53) -> None:
        self.host, self.vendor, self.config, self.port = host, vendor, config, port
        usual = {resolv_conf.OF_DNSMASQ, resolv_conf.FILE}
        paths = [path for path in config.values("resolv-file") if path not in usual]
        # The servers in each resolv-file of the administrator's.
        self.own_files = [resolv_conf.servers(read_text(host.path(path))) for path in paths]
        # It answered at every address before this package came.
        self.was_everywhere = state.DNSMASQ_EVERYWHERE.exists(host)
        # AppArmor allows it none of our files, and it does not start if it may not read one.
        profiles = read_text(host.path("/sys/kernel/security/apparmor/profiles"))
        self.is_confined = "dnsmasq (enforce)" in profiles and not is_chroot(host.root)
        test = ("dnsmasq", "--test", "--conf-file=/dev/null", _mapped(host))
        # A test that fails writes "FAILED to start up" into the journal, so none runs that is known to fail.
        version = "" if host.root else run("dnsmasq", "--version", seconds=30).out
        may_test = not host.root and not is_before(version, (2, 86))
        self.accepts_retry = may_test and not is_before(version, (2, 88)) and run(*test, RETRY, seconds=30).is_ok
        # Older versions do not start with an IPv6 address in bogus-nxdomain.
        self.accepts_mapped = self.accepts_retry or (may_test and run(*test, seconds=30).is_ok)
        # Their --local-service learns of new networks only with --bind-dynamic.
        self.misses_new_networks = is_before(version, (2, 87))

    def render(self, names: Names) -> Arguments:
        """Return the arguments."""
        config = self.config
        addresses, is_excepting = self._addresses()
        is_local_service = config.has("local-service") or "--local-service" in addresses
        vendor, upstreams, saved_upstreams = self._upstreams(names)
        before = [*vendor, *self._tuning(), *addresses]
        # A line with # overrides all others of its domain (before 2.86 the first one does), so it is left out where the
        # administrator's files have servers for it. See consul/rendering/upstream_fallback.py.
        is_only_ours = all(f"/{self.host.built_in.address}#" in each for each in _consul_servers(config))
        if is_only_ours and state.UPSTREAM_FALLBACK.exists(self.host):
            before.insert(0, "--server=/consul/#")
        after = list(self._local_names(names))
        if self.accepts_retry and not config.has("fast-dns-retry"):
            after.append(RETRY)
        is_limited = is_excepting and is_local_service and not config.has("except-interface")
        return Arguments(before + upstreams + after, before + saved_upstreams + after, is_limited)

    def _tuning(self) -> Iterator[str]:
        """Yield our defaults. dnsmasq accepts each only once on its command line; a value in its files wins."""
        given = {option.key for option in self.config.options if option.place == ARGUMENTS}
        sizes = {"cache-size": self.host.built_in.cache_size, **OPTIONS}
        yield from (f"--{key}={value}" for key, value in sizes.items() if key not in given)
        if self.accepts_mapped:
            yield _mapped(self.host)
        # Programs such as Postfix rely on the flag of a server that verifies DNSSEC.
        yield "--proxy-dnssec"

    def _addresses(self) -> tuple[list[str], bool]:
        """Return where dnsmasq listens, and whether that is everywhere except on some interfaces.

        It could not start with an address that another program holds.
        """
        config, port, listen = self.config, self.port, self.host.values["DNS_LISTEN"].split()
        further = [address for address in listen if address != "all"]
        is_held = bool(port.holder(self.host.built_in.address))
        # Fedora ships local-service=host, which means interface=lo and bind-interfaces unless options choose addresses.
        services = set(config.values("local-service"))
        is_loopback_only = "host" in services and not services & {"", "net"} and not config.has("except-interface")
        keeps_serving = self.was_everywhere and state.DNSMASQ_EVERYWHERE.read(self.host).strip() != UNCONFIGURED
        is_everywhere = "all" in listen or (not is_loopback_only and (keeps_serving or config.has("dhcp-range")))
        words = ["--local-service"] if is_loopback_only and is_everywhere else []
        excepted: list[str] = []
        # With bind-dynamic dnsmasq closes each TCP connection that arrives at an interface where it does not listen,
        # such as a bridge of containers. bind-interfaces needs all addresses at the start, which waits for ours.
        is_static = False
        if config.has("interface", "listen-address") or further:
            words += self._listen(further if is_held else [*further, self.host.built_in.address])
            is_static = not (is_held or further or port.loopback or self._has_late_addresses())
        elif not is_everywhere and is_held:
            # Without an address dnsmasq would try to listen everywhere, and keep failing.
            words += self._listen([]) or ([] if config.has("port") else ["--port=0"])
        elif not is_everywhere:
            words += self._listen([self.host.built_in.address])
            # It answered at ::1 as well.
            words += ["--interface=lo"] if self.was_everywhere and not port.loopback else []
            is_static = True
        elif is_held:
            excepted = [self.host.built_in.interface, *(["lo"] if port.loopback else [])]
        elif port.loopback and not config.has("bind-interfaces"):
            excepted = ["lo"]
        elif not port.others and not (self.misses_new_networks and services):
            return words, False
        words += [f"--except-interface={interface}" for interface in excepted]
        # Enterprise Linux 9 ships bind-interfaces, and dnsmasq refuses to start with both.
        if not config.has("bind-interfaces", "bind-dynamic"):
            words.append("--bind-interfaces" if is_static else "--bind-dynamic")
        return words, bool(excepted)

    def _listen(self, addresses: list[str]) -> list[str]:
        """Return the arguments for these addresses, and for 127.0.0.1 if it is free."""
        words = [f"--listen-address={address}" for address in addresses]
        if self.port.loopback:
            # With interface= dnsmasq itself adds all addresses of lo.
            return [*words, "--except-interface=lo"] if self.config.has("interface") else words
        return words if "lo" in self.config.values("except-interface") else [*words, f"--listen-address={LOOPBACK}"]

    def _has_late_addresses(self) -> bool:
        """Return whether the administrator has chosen addresses that may be missing when dnsmasq starts."""
        has_ipv6 = f"{1:032} " in read_text("/proc/net/if_inet6")
        early = {"lo", LOOPBACK, self.host.built_in.address, *(["::1"] if has_ipv6 else [])}
        return not early.issuperset(self.config.values("interface") + self.config.values("listen-address"))

    def _upstreams(self, names: Names) -> tuple[list[str], list[str], list[str]]:
        """Return the vendor's arguments that remain, ours for the servers of outside names, and these as saved."""
        config, vendor, is_set = self.config, self.vendor, bool(self.host.values["UPSTREAMS"])
        # A file without servers may be that of a program which is gone. One with resolved's stub leads back to us.
        if not is_set and (config.has("no-resolv") or any(each not in ([], [STUBS[0]]) for each in self.own_files)):
            return vendor, [], []
        # Debian's helper mistakes resolved's "resolvconf" for the real one, which would write this file.
        without_file = f" {' '.join(vendor)} ".replace(f" -r {resolv_conf.OF_DNSMASQ} ", " ", 1).split()
        # With all-servers the administrator says that the order does not matter.
        if order.needs_forwarder(self.host, names.servers) and not config.has("all-servers"):
            removed = [resolv_conf.OF_DNSMASQ] if without_file != vendor else []
            is_fixed = config.values("resolv-file") != removed or self.is_confined or config.has("no-resolv", "no-poll")
            polled = [f"--resolv-file={self.host.path(state.BYPASS)}", "--clear-on-reload"]
            words = [*(["--no-resolv"] if is_fixed else polled), order.ARGUMENT]
            return without_file, words, words
        listed = ["--no-resolv", *(f"--server={server}" for server in names.servers.addresses)]
        if is_set:
            return vendor, listed, listed
        if not names.upstreams.path:
            return vendor, [], []
        # Of several files dnsmasq reads only the newest, which may lead back to us. Without polling it takes only one.
        leads_back = resolv_conf.FILE in config.values("resolv-file") or [STUBS[0]] in self.own_files
        if leads_back or self.is_confined or (config.has("no-poll") and config.has("resolv-file")):
            return without_file, listed, ["--no-resolv", PLACEHOLDER]
        words = [f"--resolv-file={self.host.path(names.upstreams.path)}"]
        return without_file, words, words

    def _local_names(self, names: Names) -> Iterator[str]:
        """Yield the arguments for /etc/hosts and for the servers of single domains."""
        config = self.config
        if names.has_loopback_name and not config.has("no-hosts") and not self.is_confined:
            yield from ("--no-hosts", f"--addn-hosts={self.host.path(state.HOSTS)}")
        # Consul's names have private addresses. The package's own file excepts its own domains.
        if config.has("stop-dns-rebind"):
            yield from (f"--rebind-domain-ok=/{domain}/" for domain in forwarded_domains(names.consul_servers))
        lines = self._unread_lines()
        # dnsmasq reads such a file again on a reload, but only one.
        if config.has("servers-file") or self.is_confined:
            lines = names.domain_servers + lines
        else:
            yield f"--servers-file={self.host.path(state.DOMAIN_SERVERS)}"
        yield from " ".join(f"--{line}" for line in lines.splitlines() if line[:1].islower()).split()

    def _unread_lines(self) -> str:
        """Return our lines for Consul's domains, if dnsmasq does not read their file."""
        if OUR_FILE in self.config.files:
            return ""
        # Tools such as Puppet remove unknown files from /etc/dnsmasq.d, and no package manager restores a conffile.
        is_purged = not os.path.exists(self.host.path(OUR_FILE)) and not _consul_servers(self.config)
        return read_text(self.host.path(f"{LIBRARY}/templates/dnsmasq.conf" if is_purged else OUR_FILE))


def is_before(banner: str, release: tuple[int, int]) -> bool:
    """Return whether the output of ``dnsmasq --version`` names an earlier release; some builds name none."""
    found = re.match(r"Dnsmasq version (\d+)\.(\d+)", banner)
    return found is not None and (int(found[1]), int(found[2])) < release


def environment_file(words: list[str]) -> str:
    """Return the file from which dnsmasq's unit reads the arguments."""
    line = re.sub(r'["\\$`]', r"\\\g<0>", " ".join(words))
    return f'{VARIABLE}="{line}"\n'


def _mapped(host: Host) -> str:
    # The package's file has our address; a program that speaks IPv6 reaches it by this one as well.
    return f"--bogus-nxdomain=::ffff:{host.built_in.address}"


def _consul_servers(config: Config) -> list[str]:
    return [value for value in config.values("server") if "consul/" in value]
