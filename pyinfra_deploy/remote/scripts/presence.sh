#!/bin/sh
# presence.sh: functions that find the host's container engine and Consul, whatever installed them.
PATH=$PATH:/usr/local/bin:/snap/bin
# parts/programs.sh creates this file before it installs Docker, and parts/docker-dns.sh removes it.
new=/run/consul-docker-host.new-docker

is_program() { command -v "$1" >/dev/null; }

has_consul() { is_program consul || is_program /opt/consul/bin/consul; }

# An interrupted installation may have left the command without its service.
has_engine() {
    if [ -e $new ]; then
        is_program docker && systemctl is-enabled --quiet docker 2>/dev/null
    else
        is_program docker || is_program dockerd || is_program podman
    fi
}
