#!/bin/sh
# signs.sh: prints "asked", and then a line for each sign that this host runs Consul or has been a
# member of a cluster, whatever installed it.
root=${CONSUL_DOCKER_HOST_ROOT:-}
echo asked
for name in "$root"/proc/[0-9]*/comm; do
    # A process may end between the listing and the reading.
    if [ "$(cat "$name" 2>/dev/null)" = consul ]; then
        echo 'runs Consul'
        break
    fi
done
for folder in /opt/consul /var/lib/consul /var/consul /srv/consul /consul/data; do
    if [ -e "$root$folder/serf" ] || [ -e "$root$folder/raft" ]; then
        echo "has data of Consul in $folder"
    fi
done
