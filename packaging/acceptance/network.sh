#!/bin/sh
# Gives a container without a network an uplink to the bridge of the namespace "site". Only the two
# test hosts are on that bridge, so no packet can leave them. The server has the namespace, and
# "cdh-link" is the wire to the client.
# $1: the host's address, $2: that of its gateway, $3: the interface, $4: the role, $5: the other
# host's address, if any.
set -eu
role=${4:-server} other=${5:-}
if [ "$role" = client ]; then
    ip link set cdh-link name "$3"
else
    ip netns add site
    ip -n site link set lo up
    # A bridge would take the lowest address of its ports, which changes when the client reboots.
    ip -n site link add uplink address 02:00:00:00:00:01 up type bridge
    ip -n site address add "$2" peer "$1" dev uplink
    ip link add "$3" type veth peer name server netns site
    ip -n site link set server master uplink up
    if [ -n "$other" ]; then
        ip link set cdh-link netns site
        ip -n site link set cdh-link master uplink up
        ip -n site route add "$other" dev uplink
    fi
fi
ip address add "$1" peer "$2" dev "$3"
ip link set "$3" up
ip route add default via "$2"
[ -z "$other" ] || ip route add "$other" dev "$3"
