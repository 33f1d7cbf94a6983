#!/bin/sh
# server.sh: prints "asked", and "server" if this host runs a Consul server, whatever installed it:
# only a server listens on port 8300 (hexadecimal 206C), whatever address it has.
root=${CONSUL_DOCKER_HOST_ROOT:-}
echo asked
# A process may end between the listing and the reading, which does not matter here.
if grep -sqx consul "$root"/proc/[0-9]*/comm; then
    cat "$root/proc/net/tcp" "$root/proc/net/tcp6" 2>/dev/null |
        awk '$2 ~ /:206C$/ && $4 == "0A" { print "server"; exit }'
fi
