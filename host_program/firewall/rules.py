"""The rules of the guard, as nft reads them.

The kernel accepts packets for our address on any interface. These tables drop them unless they come from the host
itself or from a bridge of containers. Each name has a rule of its own, because an old nft has no wildcards in sets.
Rules are written as nft prints them, because nft.py compares the two. The templates have this notation:

# text             a comment
$name              a value; if it is a tuple, the line is repeated for each item
%if a !b ... %end    only if a is true and b is not
%for a b in c ... %end
%use name          the lines of another template
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping
from typing import Any

from host_program.firewall.bridges import DEFAULT_BRIDGES
from host_program.firewall.members import PRIVATE_NETWORKS
from host_program.firewall.policy import Policy

TABLE = "consul_docker_host"
# The parts that a kernel or nft may refuse, each the name of a condition below.
FEATURES = ("forged", "options", "connections", "metadata", "questions", "gateways", "reject", "applications")
# The clouds' metadata services. Amazon (instances, tasks, pods), Google, Azure and most others; Azure's agent; Alibaba;
# Tencent.
SERVICES = ("169.254.169.254", "169.254.170.2", "169.254.170.23", "168.63.129.16", "100.100.100.200", "169.254.0.23")
# Amazon, Google, Oracle, Alibaba, OpenStack.
SERVICES6 = (
    "fd00:ec2::254",
    "fd00:ec2::23",
    "fd20:ce::254",
    "fd00:c1::a9fe:a9fe",
    "fd00:100::100:200",
    "fe80::a9fe:a9fe",
)

IPV4 = """
table ip $table {
    %use shared_chains
    %if connections
    # dnsmasq serves 20 connections at a time, and waits minutes for a query. A container can have many addresses, so
    # some of the 20 are for the host alone.
    set talkers {
        type ipv4_addr
        size 65535
        flags dynamic
    }
    chain connections {
        tcp dport 53 ct state new add @talkers { ip saddr ct count over 6 } drop
        tcp dport 53 ct state new ct count over 16 drop
    }
    %end

    # Who reaches our address.
    chain address {
        iifname "lo" accept
        iifname "$interface" accept
        %if is_dns_only
        tcp dport != 53 drop
        udp dport != 53 drop
        %end
        %if forged
        # Another kind of interface that BRIDGES names may have routes that differ between the two directions.
        iifname "$allowed" $forged_source drop
        %end
        iifname "$patterns" $admit
        iifname "$refused" drop
        %if forged
        # A shortcut, because to look up the route back takes longer.
        %for bridge network in networks
        iifname "$bridge" ip saddr $network $admit
        %end
        # The answer would go to another host, which is how containers could flood it.
        $forged_source drop
        %end
        iifname "$containers" $admit
        drop
    }

    # After conntrack (-200), which knows who began a connection, and before address translation (-100).
    chain prerouting {
        type filter hook prerouting priority -199; policy accept;
        %use to_strangers
        # The most frequent packets pass the fewest rules.
        ip daddr $address udp dport 53 goto address
        ip daddr $address tcp dport $http_port goto address
        %use bridge_frames
        %if options
        %use loopback
        %end
        %use to_shared_chains
        ip daddr $address goto address
    }

    %if options accepts_source_routes
    # The options of a packet may name our address as its next hop, which becomes its destination after prerouting.
    chain input {
        type filter hook input priority -310; policy accept;
        ip hdrlength 5 accept
        %use loopback
        ip daddr $address iifname != "lo" iifname != "$interface" drop
    }
    %end

    %if is_refusing
    # Another firewall would drop these queries (firewall_block.py). Containers now ask their next server at once.
    chain refused {
        type filter hook input priority -150; policy accept;
        iifname != "lo" ip daddr $address udp dport 53 $unreachable
    }
    %end

    %if metadata has_uid
    chain output {
        type filter hook output priority -310; policy accept;
        # The answers of dnsmasq are the most frequent packets.
        udp sport 53 accept
        %if is_cloud_closed
        # A check that a container registers would bring the machine's credentials. Some services are DNS servers too.
        ip daddr $services tcp dport != 53 meta skuid $uid drop
        %end
        %if has_owner
        # While Consul is stopped, any local user may open its ports, answer every query and receive tokens.
        %if names_listeners
        # A SYN cookie and a connection that nobody has accepted have no user, so only a known user may begin one.
        ip saddr $address tcp sport { $consul_ports } tcp flags syn meta skuid 0 accept
        ip saddr $address tcp sport { $consul_ports } tcp flags syn meta skuid $owner accept
        ip saddr $address tcp sport { $consul_ports } tcp flags syn drop
        %end
        ip saddr $address tcp sport { $consul_ports } meta skuid != 0 meta skuid != $owner drop
        ip saddr $address udp sport $dns_port meta skuid != 0 meta skuid != $owner drop
        %end
    }
    %if is_api_closed
    # A check could change what its container may not. After conntrack, because firewalls drop a reset that belongs to
    # no connection.
    chain requests {
        type filter hook output priority -150; policy accept;
        tcp dport $http_port fib daddr type local meta skuid $uid $reset
    }
    %end
    %end
}
"""

IPV6 = """
table ip6 $table {
    %use shared_chains
    chain prerouting {
        type filter hook prerouting priority -199; policy accept;
        %use bridge_frames
        %use to_strangers
        %use to_shared_chains
    }
    %if is_cloud_closed
    chain output {
        type filter hook output priority -310; policy accept;
        ip6 daddr $services tcp dport != 53 meta skuid $uid drop
    }
    %end
}
"""

BRIDGE = """
table bridge $table {
    set askers {
        type iface_index
        size 65535
        flags dynamic,timeout
        timeout 10s
    }
    # A container that sends more queries than dnsmasq answers would leave nothing for the others. The port of the
    # bridge counts, because an address can be forged. The first 500 of all containers are not counted, which is faster.
    chain input {
        type filter hook input priority -310; policy accept;
        ip daddr $address udp dport 53 limit rate 500/second accept
        ip daddr $address udp dport 53 add @askers { iif limit rate over 2500/second burst 2500 packets } drop
        ip daddr $address udp dport $dns_port add @askers { iif limit rate over 2500/second burst 2500 packets } drop
    }
    %if gateways
    # A container that takes the host's place, by ARP, a redirect or an answer, gets the queries and tokens of others.
    chain forward {
        type filter hook forward priority -310; policy accept;
        ip saddr $gateway_set drop
        # By itself, nft looks for ARP where a tagged frame has its tag.
        meta protocol arp arp saddr ip $gateway_set drop
    }
    # A receiver removes any number of priority tags (VLAN 0), but our rules look behind only one. Bytes are compared,
    # because "meta protocol" is the second tag on some kernels and the packet behind it on others.
    chain tags {
        type filter hook prerouting priority -310; policy accept;
        @ll,96,16 { 0x8100, 0x88a8 } @ll,112,16 & 0xfff == 0 @ll,128,16 { 0x8100, 0x88a8 } drop
    }
    %end
}
"""

# A container may start before the watch has seen its network, so what must not happen even once is dropped by the kind
# of the interface, whatever its name.
SHARED_CHAINS = """
%if forged !cluster_open
# Keeps containers from the ports at which this host's agent speaks to others. No level of access holds there: one
# packet to a server brings the gossip key.
chain cluster {
    %use answers
    # The cluster itself may be behind a bridge that leads out of the host.
    iifname "$outward" return
    iifname "$patterns" return
    meta iifkind "$container_kinds" drop
}
# The same for agents on other hosts: a member that joins may become a server, and gets all data whatever the ACLs are.
chain servers {
    %use answers
    # Containers of this host reach each other.
    oifname "$containers" accept
    iifname "$outward" return
    iifname "$unknown" return
    iifname "$patterns" return
    iifname "$publishing" counter drop
    iifname "$routed" return
    meta iifkind "bridge" counter drop
}
chain forward {
    type filter hook forward priority -310; policy accept;
    %for port in cluster_ports
    tcp dport $port jump servers
    udp dport $port jump servers
    %end
}
%end

%if applications has_private_ports
# Which other machines reach the private ports of applications, at the cluster's address.
chain callers {
    $family saddr $callers return
    # The first condition only names the protocol, in a way that every nft prints alike.
    %for protocol number in former
    $protocol dport != 0 ct original proto-dst $number return
    %end
    drop
}
# Another network may have a route to the cluster's address, so the interface counts too.
chain entrances {
    %for device entrance in entrances
    %if device
    iifname "$device" ct original $family daddr $entrance goto callers
    %end
    %if !device
    ct original $family daddr $entrance goto callers
    %end
    %end
    drop
}
# The host and its containers reach them at any address. A connection from before the rules goes on.
chain private {
    tcp flags & (syn | ack) != syn return
    iifname "lo" return
    iifname "$interface" return
    iifname "$patterns" return
    iifname "$outward" goto entrances
    meta iifkind "$container_kinds" return
    goto entrances
}
%if random
# Docker chooses a random port when the container starts. Until the watch has seen it, a port on a network of Compose
# counts as private if it leads to the same port of a container as a private one does.
chain unseen {
    type filter hook forward priority -310; policy accept;
    ct state != new accept
    %for bridge protocol target in not_private
    oifname "$bridge" $protocol dport $target accept
    %end
    %for protocol target choice in random
    oifname "br-*" $protocol dport $target ct status dnat ct original proto-dst $choice jump private
    %end
}
%end
%end

%if is_metadata_closed
# Keeps containers from the cloud's credentials, which can read the join token. Some services are DNS servers too.
chain cloud {
    iifname "lo" return
    udp dport 53 return
    tcp dport 53 return
    %for network bridge in kept_networks
    iifname "$bridge" return
    %end
    drop
}
%end

%if forged
# Keeps containers from answering in the place of an upstream server. dnsmasq takes the answer that has the right
# address, port and ID, which a container finds by trying. It also takes broadcasts and multicasts.
chain names {
    iifname "$outward" return
    meta iifkind "bridge" fib daddr type != unicast $forged_source drop
    %if checks_veth_sources
    iifname "$patterns" return
    meta iifkind "$pair_kinds" fib daddr type != unicast $forged_source drop
    %end
}
%if local_networks_only
# Drops queries from outside the networks of this host, in place of dnsmasq's --local-service.
chain strangers {
    $family saddr $local_networks return
    drop
}
%end
%end
"""

PARTS = {
    "shared_chains": SHARED_CHAINS,
    # A client of a container may have one of the cluster's ports. A connection from before the rules ends with them.
    # By IPv6 many hosts track no connections, and these rules are no reason to begin.
    "answers": """
        %if tracks_connections
        ct direction reply return
        %end
        %if !tracks_connections
        tcp flags & (syn | ack) != syn return
        %end
    """,
    "to_shared_chains": """
        %if forged
        udp sport 53 jump names
        %if !cluster_open
        %for port in cluster_ports
        tcp dport $port fib daddr type local jump cluster
        udp dport $port fib daddr type != unicast jump cluster
        %end
        %end
        %end
        %if is_metadata_closed
        $family daddr $services jump cloud
        %end
        %if applications
        # Before Docker translates the port, or its proxy takes the connection, as it does for IPv6.
        %for protocol number in private
        $protocol dport $number ct state new fib daddr type != unicast jump private
        %end
        %end
    """,
    "to_strangers": """
        %if forged local_networks_only
        iifname != "lo" udp dport 53 fib daddr type local jump strangers
        iifname != "lo" tcp dport 53 fib daddr type local jump strangers
        %end
    """,
    # Bridges keep frames to these addresses for themselves (IEEE 802.1D). The kernel takes an IP packet out of such a
    # frame, but as one from the port of the bridge, for which no rule would match.
    "bridge_frames": """
        %if forged
        ether daddr 01:80:c2:00:00:00-01:80:c2:00:00:0f drop
        %end
    """,
    # With route_localnet, as on a node of Kubernetes, the network reaches 127.0.0.1 (CVE-2020-8558).
    "loopback": """
        ip daddr 127.0.0.0/8 iifname != "lo" ip saddr != 127.0.0.0/8 tcp dport { 53, $consul_ports } drop
        ip daddr 127.0.0.0/8 iifname != "lo" ip saddr != 127.0.0.0/8 udp dport { 53, $dns_port } drop
    """,
}

VARIABLE = re.compile(r"\$(\w+)")


def render(policy: Policy, missing: Collection[str] = ()) -> dict[str, str]:
    """Return the tables by their family, without the FEATURES that are ``missing``."""
    bridges = policy.bridges
    has = {name: name not in missing for name in FEATURES}
    containers = (*DEFAULT_BRIDGES, *bridges.admitted)
    # "netkit" are the pairs of Cilium.
    pair_kinds = ("netkit", "veth")
    values = {
        **policy._asdict(),
        **bridges._asdict(),
        **policy.ports._asdict(),
        **policy.metadata._asdict(),
        **policy.consul_user._asdict(),
        **policy.kernel._asdict(),
        **PARTS,
        **has,
        "table": TABLE,
        "admit": "goto connections" if has["connections"] else "accept",
        "reset": "reject with tcp reset" if has["reject"] else "drop",
        "unreachable": "reject with icmp port-unreachable" if has["reject"] else "drop",
        # The source is not behind the interface from which the packet came.
        "forged_source": "fib saddr . iif oif 0",
        "consul_ports": ", ".join(map(str, sorted((policy.http_port, policy.dns_port)))),
        "containers": containers,
        "publishing": tuple(name for name in containers if name not in bridges.routed),
        "pair_kinds": pair_kinds,
        "container_kinds": ("bridge",) if policy.kernel.has_veth_uplinks else ("bridge", *pair_kinds),
        "gateway_set": f"{{ {', '.join(bridges.gateways)} }}" if bridges.gateways[1:] else policy.address,
        "local_networks_only": policy.local_networks is not None,
        "has_private_ports": policy.ports.private or policy.ports.random,
        "has_uid": policy.consul_user.uid is not None,
        "has_owner": policy.consul_user.owner is not None,
    }

    def table(family: str, text: str) -> str:
        is_ipv6 = family == "ip6"
        own = {
            "family": family,
            "services": SERVICES6 if is_ipv6 else SERVICES,
            "local_networks": tuple(each for each in policy.local_networks or () if (":" in each) == is_ipv6),
            "private": tuple(each[1:] for each in policy.ports.private if each[0] == family),
            "former": tuple(each[1:] for each in policy.ports.former if each[0] == family),
            "callers": tuple(each for each in (*PRIVATE_NETWORKS, *policy.ports.members) if (":" in each) == is_ipv6),
            "entrances": tuple(each for each in policy.ports.entrances if (":" in each[1]) == is_ipv6),
            "tracks_connections": has["connections"] and not is_ipv6,
        }
        return _render_template(text, {**values, **own})

    tables = (("ip", IPV4, True), ("ip6", IPV6, has["metadata"]), ("bridge", BRIDGE, has["questions"]))
    return {family: table(family, text) for family, text, is_supported in tables if is_supported}


def _render_template(template: str, values: Mapping[str, Any]) -> str:
    """Return the text, indented by its braces."""
    text, depth = "", 0
    for line in _expand(_lines(template), values):
        depth -= line == "}"
        text += f"{'    ' * depth}{line}\n"
        depth += line.endswith("{")
    return text


def _lines(template: str) -> list[str]:
    return [line for line in map(str.strip, template.splitlines()) if line and not line.startswith("#")]


def _expand(template: list[str], values: Mapping[str, Any]) -> Iterator[str]:
    lines = iter(template)
    for line in lines:
        word, *names = line.split()
        if word == "%use":
            yield from _expand(_lines(values[names[0]]), values)
        elif word == "%if":
            body = _block(lines)
            if all(bool(values[name.lstrip("!")]) != name.startswith("!") for name in names):
                yield from _expand(body, values)
        elif word == "%for":
            body, (*variables, _, source) = _block(lines), names
            for item in values[source]:
                yield from _expand(body, {**values, **dict(zip(variables, item if variables[1:] else [item]))})
        else:
            yield from _fill(line, values)


def _block(lines: Iterator[str]) -> list[str]:
    """Take the lines up to the matching %end."""
    body, depth = [], 1
    for line in lines:
        depth += line.startswith(("%if", "%for")) - (line == "%end")
        if not depth:
            break
        body.append(line)
    return body


def _fill(line: str, values: Mapping[str, Any]) -> list[str]:
    pattern = VARIABLE.split(line)
    texts = [pattern[0]]
    for name, rest in zip(pattern[1::2], pattern[2::2]):
        items = values[name] if isinstance(values[name], tuple) else (values[name],)
        texts = [f"{text}{item}{rest}" for text in texts for item in items]
    return texts
