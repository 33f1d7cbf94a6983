#!/bin/sh
# Part of postrm of the deb and postun of the rpm: our files and scripts are already removed. $root
# is the directory that stands for /, empty on the host itself.
# shellcheck disable=SC2154 # each script sets it

# shellcheck disable=SC2034
is_existing=
[ ! -e "$root/var/lib/consul-docker-host/living-consul" ] || is_existing=yes

# shellcheck disable=SC2034
had_dnsmasq=
[ ! -e "$root/var/lib/consul-docker-host/dnsmasq-everywhere" ] || had_dnsmasq=yes

# Another program that listens at port 53 of every address, and does not start beside a dnsmasq.
# shellcheck disable=SC2034
name_server=$(cat "$root/var/lib/consul-docker-host/everywhere-server" 2>/dev/null) || name_server=

# Another program that listens at port 53 of 127.0.0.1, where a dnsmasq without our arguments would
# listen as well. At a boot either may be first, and the other one does not start.
# shellcheck disable=SC2034
loopback_server=$(cat "$root/var/lib/consul-docker-host/loopback-server" 2>/dev/null) ||
    loopback_server=

# forget_run: remove our directory in /run, repeatedly, because a running start of Consul or dnsmasq
# still uses our scripts and may write there
forget_run() {
    ! is_chroot || return 0
    for pause in 0.1 0.2 0.4 0.8 0; do
        ! rm -rf "$root/run/consul-docker-host" 2>/dev/null || break
        sleep "$pause"
    done
}

# forget_policy: remove what the installation added to SELinux's policy
forget_policy() {
    former="$root/var/lib/consul-docker-host/policy.cil"
    [ -e "$former" ] || return 0
    set -- ${root:+-n -p "$root"}
    ! is_chroot || set -- -n
    semodule "$@" -r consul-docker-host >/dev/null 2>&1 || true
    rm -f "$former"
}

# remove_leftovers: dnsmasq-everywhere stays, or a removal that is repeated after an interruption
# would disable the administrator's dnsmasq
remove_leftovers() {
    forget_policy
    # These copies of the configuration contain secrets.
    rm -rf "$root/var/lib/consul-docker-host/rendered" \
        "$root/var/lib/consul-docker-host/settings.env"
    # The next installation finds out again how dnsmasq runs without us.
    rm -f "$root/var/lib/consul-docker-host/dnsmasq-off" \
        "$root/var/lib/consul-docker-host/quick-boot" \
        "$root/var/lib/consul-docker-host/consul.address" \
        "$root/var/lib/consul-docker-host/consul.servers" \
        "$root/var/lib/consul-docker-host/consul.version" \
        "$root/var/lib/consul-docker-host/identity.json" \
        "$root/var/lib/consul-docker-host/other-registrar" \
        "$root/var/lib/consul-docker-host/refused-containers"
    # An interrupted step may have left these files.
    rm -f "$root"/etc/environment.consul-docker-host-* \
        "$root"/etc/resolv.conf.consul-docker-host-* \
        "$root"/etc/docker/daemon.json.consul-docker-host-*
}

# forget_name_servers: only after stop_dnsmasq, which a repeated removal may still have to do
forget_name_servers() {
    rm -f "$root/var/lib/consul-docker-host/loopback-server" \
        "$root/var/lib/consul-docker-host/everywhere-server"
}

# restart_services REMEDY: restart dnsmasq, Consul and the resolvers without our drop-ins and files.
# REMEDY is the command that removes an unused dnsmasq.
restart_services() {
    systemctl daemon-reload >/dev/null 2>&1 || true
    if systemctl --quiet is-active NetworkManager.service; then
        systemctl --no-block reload NetworkManager.service >/dev/null 2>&1 || true
    fi
    stop_dnsmasq "$1"
    if systemctl --quiet is-active systemd-resolved.service; then
        # resolved is restarted first and waited for, because a dnsmasq without our drop-in takes
        # port 53 of every address, and with it that of resolved's stub, which the host uses.
        timeout 20 systemctl try-restart systemd-resolved.service >/dev/null 2>&1 || true
        timeout 20 systemctl try-restart dnsmasq.service >/dev/null 2>&1 ||
            echo 'consul-docker-host: dnsmasq cannot run next to systemd-resolved without this' \
                "package; if unused, remove it: $1"
    else
        systemctl --no-block try-restart dnsmasq.service >/dev/null 2>&1 || true
    fi
    # A Consul that ran before the package was restarted already, if its cluster allowed it.
    [ -n "$is_existing" ] || systemctl --no-block try-restart consul.service >/dev/null 2>&1 || true
    forget_failures
}

# stop_dnsmasq REMEDY: stop a dnsmasq that came with this package, and that nobody uses. Debian
# enables it, and without our arguments it serves every network of this host.
stop_dnsmasq() {
    [ -z "$had_dnsmasq" ] || return 0
    if ! systemctl --quiet is-enabled dnsmasq.service 2>/dev/null; then
        systemctl stop dnsmasq.service >/dev/null 2>&1 || true
    elif [ -n "$name_server" ] || ! is_dnsmasq_used ||
        { [ -n "$loopback_server" ] && ! is_dnsmasq_limited; }; then
        systemctl disable --now dnsmasq.service >/dev/null 2>&1 || true
        echo "consul-docker-host: dnsmasq did not run before this package was installed, and is" \
            "stopped and disabled; to remove it: $1"
    elif ! is_dnsmasq_limited; then
        file=/etc/dnsmasq.d/consul-docker-host-removed.conf
        printf '%s\n' \
            '# Written at the removal of consul-docker-host, without which dnsmasq would answer' \
            '# every network of this host. To serve others, change this file.' \
            'interface=lo' bind-interfaces >"$root$file" || return 0
        echo "consul-docker-host: dnsmasq did not run before this package was installed, and now" \
            "answers only this host; to serve others, change $file"
    fi
}

# dnsmasq_lines: print the lines of dnsmasq's files
dnsmasq_lines() { cat "$root"/etc/dnsmasq.conf "$root"/etc/dnsmasq.d/*.conf 2>/dev/null; }

# is_dnsmasq_limited: the administrator has said where it answers
is_dnsmasq_limited() {
    dnsmasq_lines |
        grep -q '^[[:space:]]*\(except-interface\|interface\|listen-address\)[[:space:]]*='
}

# is_dnsmasq_used: the administrator has configured it, or this host asks it
is_dnsmasq_used() {
    dnsmasq_lines | grep -q '^[[:space:]]*[a-z]' ||
        grep -qs '^nameserver[[:space:]]*\(127\.0\.0\.1\|::1\)[[:space:]]*$' "$root/etc/resolv.conf"
}

forget_failures() {
    # A running start failed because it no longer found our scripts.
    case $(systemctl is-active dnsmasq.service 2>/dev/null) in
        failed | activating)
            ! systemctl --quiet is-enabled dnsmasq.service ||
                systemctl --no-block restart dnsmasq.service >/dev/null 2>&1 || true
            ;;
    esac
    # A unit that failed because its program or script was removed is not a fault of this host.
    systemctl reset-failed 'consul-docker-host*' >/dev/null 2>&1 || true
    systemctl --quiet is-enabled consul.service 2>/dev/null ||
        systemctl reset-failed consul.service >/dev/null 2>&1 || true
}
