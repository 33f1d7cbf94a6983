"""Render the nftables rules for containers to which Docker has given other name servers of the host beside ours.

The other servers stay in resolv.conf, because they answer while dnsmasq is stopped and after a removal. The script
"dnsmasq" loads the rules at each start of dnsmasq, and deletes them at its stop.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from host_program.dns import resolv_conf
from host_program.dns.mode import Mode, Resolver
from host_program.settings import Host, is_address
from host_program.system import dns_client
from host_program.system.files import read_text

TABLE = "consul_docker_host_names"
# musl sends a query from one socket to all servers, and takes the quickest answer. So the copies of a query that has
# reached dnsmasq are dropped. Before 1.0.3, nft accepts the query's ID in a key only by way of the packet's mark.
COPIES = """add table inet {table}
delete table inet {table}
table inet {table} {{
    set asked {{ type inet_service . mark; size 65535; flags dynamic, timeout; timeout 1s; }}
    chain copies {{
        meta mark set @th,64,32
        ip daddr {address} update @asked {{ udp sport . meta mark }} meta mark set 0 return
        udp sport . meta mark @asked drop
        meta mark set 0
    }}
"""
# Like those of musl, these queries have no EDNS record.
HOOK = "    chain {0} {{ type filter hook {0} priority 1000; udp dport 53 @th,144,16 0 meta mark 0 jump copies; }}\n"
# For a container that asks another server first. A client repeats a query by TCP if the answer is too long. The
# copies of musl go to dnsmasq as well, so that no later server wins.
REDIRECTION = """    set redirected {{ type ipv4_addr; size 65535; flags dynamic, timeout; timeout 1s; }}
    set sent {{ type inet_service . mark; size 65535; flags dynamic, timeout; timeout 1s; }}
    chain by_copy {{
        meta mark set @th,64,32
        udp sport . meta mark @sent meta mark set 0 dnat ip to {address}
        update @sent {{ udp sport . meta mark }}
        meta mark set 0
    }}
    chain redirect_to_us {{ update @redirected {{ ip saddr }}; dnat ip to {address}; }}
    chain by_name {{
        meta l4proto tcp ip saddr @redirected dnat ip to {address}
{names}        meta l4proto udp @th,144,16 0 meta mark 0 goto by_copy
    }}
    chain by_bridge {{
        iifname "docker0" goto by_name
        iifname "br-*" goto by_name
        iifname "podman*" goto by_name
    }}
    chain prerouting {{
        type nat hook prerouting priority -101
        meta l4proto {{ tcp, udp }} th dport 53 ip daddr {{ {servers} }} goto by_bridge
    }}
"""
# A query's name begins after the headers of UDP and DNS. The kernel compares 16 bytes at a time, of the first 256.
FIRST, LAST, STEP = 20, 255, 16
# What Docker gives a container if the host has only servers at loopback addresses.
OF_DOCKER = ["8.8.8.8", "8.8.4.4"]
# With these blockers dnsmasq does not answer containers.
UNREACHABLE = {"port", "held", "command", "firewall"}


def list_others(host: Host, resolver: Resolver) -> list[str]:
    """Return the IPv4 servers that Docker gives a new container, unless ours is the first.

    systemd-resolved lists ours after the servers of resolved.conf, and from version 258 on not at all.
    """
    if resolver.decision.mode is Mode.LINE or UNREACHABLE.intersection(kind for kind, _ in resolver.blockers):
        return []
    text = read_text(host.path(resolv_conf.OF_RESOLVED)) if resolver.seen.is_stub else resolver.seen.text
    named = resolv_conf.servers(resolv_conf.unmarked(text or ""))
    copied = [each for each in named if ":" not in each and is_address(each) and not each.startswith("127.")]
    if copied[:1] == [host.built_in.address]:
        return []
    return [each for each in dict.fromkeys(copied or OF_DOCKER) if each != host.built_in.address]


def render(address: str, servers: Sequence[str], domains: Sequence[str]) -> str:
    """Return the rules, which redirect containers' queries for these domains from these servers to dnsmasq."""
    text = COPIES.format(table=TABLE, address=address) + "".join(map(HOOK.format, ("input", "forward", "output")))
    if servers:
        names = "".join(rule for domain in domains for rule in _match_domain(domain))
        text += REDIRECTION.format(address=address, servers=", ".join(servers), names=names)
    return f"{text}}}\n"


def _match_domain(domain: str) -> Iterator[str]:
    """Yield a rule for each position at which the domain can end a name, because nft cannot search a packet."""
    end = dns_client.encode_name(domain)
    parts = {at: end[at : at + STEP] for at in range(0, len(end), STEP)}
    for place in range(FIRST, LAST - len(end)):
        matches = " ".join(f"@th,{(place + at) * 8},{len(part) * 8} 0x{part.hex()}" for at, part in parts.items())
        yield f"        {matches} goto redirect_to_us\n"
