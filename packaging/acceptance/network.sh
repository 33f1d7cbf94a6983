#!/bin/sh
# Gives a container without a network an uplink, whose other end is the namespace "site". That
# namespace has no other interface, so no packet can leave the container.
# $1: the host's address, $2: that of its gateway, $3: the interface.
set -eu
ip netns add site
ip link add "$3" type veth peer name uplink netns site
ip address add "$1" peer "$2" dev "$3"
ip link set "$3" up
ip route add default via "$2"
ip -n site link set lo up
ip -n site address add "$2" peer "$1" dev uplink
ip -n site link set uplink up
