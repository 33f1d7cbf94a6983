#!/bin/sh
# Part of prerm of the deb and preun of the rpm: takes our address out of the files of Docker and
# Podman. $root is the directory that stands for /.
# shellcheck disable=SC2154 # each script sets it

# undo_engine_dns: the program also handles an edited file and names the containers that still use
# the address. What it leaves, because Python is broken, is undone here.
undo_engine_dns() {
    for engine in docker podman; do
        CONSUL_DOCKER_HOST_ROOT="$root" timeout -k 5 60 "$root/usr/bin/consul-docker-host" \
            $engine-dns remove || break
    done
    podman="$root/etc/containers/containers.conf.d"
    if grep -qs '^# Written by .consul-docker-host ' "$podman/50-consul-docker-host.conf"; then
        rm -f "$podman/50-consul-docker-host.conf" || true
        rmdir "$podman" 2>/dev/null || true
    fi
    restore_daemon_json "$root/var/lib/consul-docker-host"
}

# restore_daemon_json STATE: put the saved copy back, unless the file has changed since we wrote it
restore_daemon_json() {
    [ -f "$1/daemon.json.written" ] || return 0
    for file in /etc/docker/daemon.json /var/snap/docker/current/config/daemon.json; do
        [ -f "$root$file" ] || continue
        restart='systemctl restart docker'
        [ $file = /etc/docker/daemon.json ] || restart='snap restart docker'
        if cmp -s "$1/daemon.json.written" "$root$file" && put_back "$1" "$root$file"; then
            echo "docker-dns: off; takes effect when Docker is restarted: $restart"
        elif grep -qF "\"$ADDRESS\"" "$root$file"; then
            echo "consul-docker-host: $file still has $ADDRESS, where nothing answers any more;" \
                "remove it from the key \"dns\", then: $restart" >&2
        fi
    done
    [ ! -e "$1/docker-made" ] || rmdir "$root/etc/docker" 2>/dev/null || true
    rm -f "$1"/daemon.json.* "$1/docker-made" || true
}

# put_back STATE FILE: writing in place keeps the file's mode, owner, label and links
put_back() {
    if [ -f "$1/daemon.json.before" ]; then
        cat "$1/daemon.json.before" >"$2"
    else
        rm -f "$2"
    fi
}
