#!/bin/sh
# Part of prerm of the deb and preun of the rpm: our scripts, which are still installed, undo their
# changes outside the package's own files. $root is the directory that stands for /, empty on the
# host itself.
# shellcheck disable=SC2154 # each script sets it

# give_consul_back: let a Consul that ran before the package run without our directories
give_consul_back() {
    [ -e /var/lib/consul-docker-host/living-consul ] || return 0
    systemctl daemon-reload >/dev/null 2>&1 || true
    # Without our files Consul looks for the host's only private address, and counts ours as another
    # one unless it is on the loopback interface.
    /usr/lib/consul-docker-host/link place >/dev/null 2>&1 || true
    /usr/lib/consul-docker-host/link up >/dev/null 2>&1 || true
    consul-docker-host restart-consul --give-back || true
}

undo_everything() {
    CONSUL_DOCKER_HOST_ROOT="$root" "$root/usr/lib/consul-docker-host/environment" remove || true
    if is_running_system; then
        # The generator adds nothing any more, and no unit of ours starts again.
        mkdir -p /run/consul-docker-host
        : >/run/consul-docker-host/removed
        remove_applications
        # What would restore the rest is stopped first.
        stop 'consul-docker-host-*.timer' 'consul-docker-host-*.path'
        # shellcheck disable=SC2046
        stop $(our_services | grep -vE -e '-(agent|away|forwarder|guard|link|restart)[.]')
        # The registrations are removed while Consul still has the address.
        consul-docker-host forget || true
        [ ! -d /etc/consul-docker-host/cluster ] || consul-docker-host discard-keyring || true
        give_consul_back
    fi
    undo_engine_dns
    is_running_system || return 0

    stop consul-docker-host.target consul-docker-host-forwarder.socket
    stop_consul
    # shellcheck disable=SC2046
    stop $(our_services | grep -v -e '-restart[.]')
    /usr/lib/consul-docker-host/dns-gate undo || true
    nft delete table inet consul_docker_host_names 2>/dev/null || true
    systemctl unset-environment CONSUL_HTTP_ADDR CONSUL_RPC_ADDR >/dev/null 2>&1 || true
    /usr/lib/consul-docker-host/resolver undo || true
    /usr/lib/consul-docker-host/guard down || true
    /usr/lib/consul-docker-host/link down || true
}

# remove_applications: drain and remove their containers; volumes and mounted directories stay
remove_applications() {
    stop 'consul-docker-host-application@*'
    for started in /var/lib/consul-docker-host-applications/*.started; do
        [ -e "$started" ] || continue
        name=$(basename "$started" .started)
        down="docker compose --project-name $name down"
        if systemctl --quiet is-active docker.service && (cd / && $down) >/dev/null 2>&1; then
            rm -f "$started"
            echo "consul-docker-host: $name is stopped; its volumes and ${started%.*} stay"
        else
            echo "consul-docker-host: $name may run again with Docker; to remove it: $down"
        fi
    done
}

stop() { systemctl stop "$@" >/dev/null 2>&1 || true; }

our_services() {
    systemctl list-units --plain --no-legend 'consul-docker-host-*.service' 2>/dev/null |
        awk '{ print $1 }'
}

# stop_consul: stop a Consul that only our target starts. A server stops at once and exits with 1,
# which our drop-in declares a success. A client takes 5 s to leave its cluster, and nothing waits
# for that.
stop_consul() {
    [ ! -e /var/lib/consul-docker-host/living-consul ] || return 0
    ! systemctl --quiet is-enabled consul.service 2>/dev/null || return 0
    ! systemctl --quiet is-active consul.service 2>/dev/null ||
        echo 'consul-docker-host: consul is stopped, because only this package has started it; to' \
            'go on without the package: systemctl enable --now consul'
    if grep -qs '"server": *true' /run/consul-docker-host/base.d/host.json \
        /run/consul-docker-host/consul.d/host.json; then
        stop consul.service
    else
        stop --no-block consul.service
    fi
}
