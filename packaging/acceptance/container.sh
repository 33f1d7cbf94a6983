#!/bin/sh
# Makes containers without a registry.
#
#   image NAME              an image that runs the host's programs, with --volume /usr:/usr:ro
#   agent NAME DIRECTORY    an image with Consul's program, which moves from its package to there
#   namespace ADDRESS       without Docker: the namespace "app" on a bridge docker0, with that DNS
set -eu
case $1 in
    image)
        tree=$(mktemp -d)
        chmod 0755 "$tree"
        mkdir "$tree/usr" "$tree/tmp"
        # These are links into /usr, except on a Debian before 12.
        for name in bin sbin lib lib64; do
            [ ! -e "/$name" ] || cp -a "/$name" "$tree/"
        done
        tar -C "$tree" -c . | docker import - "$2"
        rm -r "$tree"
        ;;
    agent)
        # Docker 20.10.5 creates missing directories for root alone.
        tar -C / -c --no-recursion usr usr/bin usr/bin/consul |
            docker import --change 'ENV PATH=/usr/bin' - "$2"
        cp --remove-destination /usr/bin/consul "$3/consul"
        dpkg --purge consul
        ;;
    namespace)
        ip link add docker0 type bridge
        ip address add 172.17.0.1/16 dev docker0
        ip link set docker0 up
        ip netns add app
        ip link add veth-app type veth peer name eth0 netns app
        ip link set veth-app master docker0 up
        ip -n app link set lo up
        ip -n app address add 172.17.0.2/16 dev eth0
        ip -n app link set eth0 up
        ip -n app route add default via 172.17.0.1
        mkdir -p /etc/netns/app
        echo "nameserver $2" >/etc/netns/app/resolv.conf
        ;;
esac
