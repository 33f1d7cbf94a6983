#!/bin/sh
# Runs in the root of an image: installs the packages in /var/tmp/bake without starting anything.
#   online      fetch their dependencies, unattended-upgrades, and Docker's engine if it is missing,
#               from the image's own archives
# Without this argument there is no network, and all dependencies are installed.
set -eu
cd /var/tmp/bake
export DEBIAN_FRONTEND=noninteractive LC_ALL=C.UTF-8
printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
chmod 0755 /usr/sbin/policy-rc.d
trap 'rm -f /usr/sbin/policy-rc.d' EXIT

# Debian 12's docker-compose is version 1, and a distribution's Compose may bring its own Docker.
add_compose() {
    names=docker-compose-plugin
    [ ! -d /usr/share/doc/docker.io ] || names="docker-compose-v2 docker-compose $names"
    for name in $names; do
        if apt-cache policy "$name" | grep -Eq 'Candidate: ([0-9]+:)?([2-9]|[1-9][0-9])\.'; then
            apt-get --quiet=2 --yes --no-install-recommends install "$name"
            return
        fi
    done
    echo "the applications need Docker Compose 2, which the sources of --base do not have;" \
        "use an image of Debian 13 or Ubuntu, or --suite trixie" >&2
    exit 1
}

# Without an argument the root is ours, and so is its Docker.
is_new=yes
if [ "${1:-}" = online ]; then
    apt-get --quiet=2 update
    set -- apparmor iptables unattended-upgrades
    if ! command -v dockerd >/dev/null; then
        set -- "$@" docker.io
        # Since Debian 13 the engine's package no longer contains the docker command.
        [ -z "$(apt-cache search --names-only '^docker-cli$')" ] || set -- "$@" docker-cli
    else
        is_new=
    fi
    apt-get --quiet=2 --yes --no-install-recommends -o Dpkg::Options::=--force-confold \
        install ./*.deb "$@"
    if [ -d /usr/share/consul-docker-host/applications ]; then
        docker compose version >/dev/null 2>&1 || add_compose
    fi
else
    # dpkg sorts the packages by their dependencies itself.
    dpkg --install ./*.deb
fi
if [ -n "$is_new" ]; then
    consul-docker-host docker-dns new || :
    # docker-logs.sh looks for this file.
    : >new-docker
fi
systemctl --quiet enable image-first-boot.service image-first-boot-done.service
if [ -n "$(ls preload)" ]; then
    mkdir -p /var/lib/consul-docker-host/preload
    mv preload/* /var/lib/consul-docker-host/preload/
    systemctl --quiet enable consul-docker-host-preload.service
fi
