#!/bin/sh
# Part of postinst of the deb and posttrans of the rpm: applies the new version.

# create_settings_file: create it if it is missing; it belongs to the administrator from then on, so
# no package manager ever asks about it. $root is the directory that stands for /.
# shellcheck disable=SC2154 # each script sets it
create_settings_file() {
    settings="$root/etc/default/consul-docker-host"
    [ ! -e "$settings" ] && [ ! -L "$settings" ] || return 0
    mkdir -p "$root/etc/default"
    cp "$root/usr/lib/consul-docker-host/templates/settings" "$settings"
}

# update_saved_copy: releases 0.2 and 0.3 saved dnsmasq's files apart from Consul's, and 0.3 a third
# set for the next boot. An image gets dnsmasq's arguments, for a first boot without Python.
update_saved_copy() {
    state="$root/var/lib/consul-docker-host"
    for file in "$state"/dns/*; do
        [ -f "$file" ] || continue
        mkdir -p "$state/rendered" && mv -f "$file" "$state/rendered/" || return 0
    done
    rm -rf "$state/dns" "${state:?}/boot"
    [ -n "$root" ] || [ -s "$state/rendered/dnsmasq.env" ] ||
        consul-docker-host dnsmasq --save 2>/dev/null || true
}

# extend_policy: add what SELinux's policy does not know about this package, before anything of ours
# starts. It takes seconds, so it is done once for each text, and only where the host has a policy.
extend_policy() {
    module="$root/usr/share/consul-docker-host/consul-docker-host.cil"
    former="$root/var/lib/consul-docker-host/policy.cil"
    [ -e "$root/etc/selinux/config" ] && command -v semodule >/dev/null || return 0
    set -- ${root:+-n -p "$root"}
    # Without -n the kernel of the build machine would get the policy of the image.
    ! is_chroot || set -- -n
    if cmp -s "$module" "$former" &&
        semodule "$@" -l 2>/dev/null | grep -q '^consul-docker-host'; then
        return 0
    fi
    if reason=$(semodule "$@" -i "$module" 2>&1); then
        mkdir -p "${former%/*}"
        cp "$module" "$former"
        set -- /usr/lib/consul-docker-host /usr/lib/systemd/system-generators/consul-docker-host
        is_chroot || set -- "$@" /run/consul-docker-host
        [ -n "$root" ] || restorecon -R "$@" 2>/dev/null || true
    else
        echo "consul-docker-host: SELinux blocks this package while it enforces its policy, which" \
            "could not be extended: $(printf '%s\n' "$reason" | tail -n 1); to try again:" \
            "semodule -i $module" >&2
    fi
}

# stop_former_units: a unit that this version no longer has would run until the next boot.
# registrator.service is the first release's; an administrator's own unit of that name has a file.
stop_former_units() {
    former=$(
        systemctl list-units --all --plain --no-legend 'consul-docker-host*' registrator.service \
            2>/dev/null | awk '$2 == "not-found" { print $1 }'
    )
    [ -n "$former" ] || return 0
    # shellcheck disable=SC2086
    {
        systemctl stop $former
        systemctl reset-failed $former
    } 2>/dev/null || :
}

# has_changed KEY [VALUE]: the former version had another built-in value, which was this one
has_changed() {
    line=$(grep -s "^$1=${2:-}" /run/consul-docker-host/defaults.former) &&
        ! grep -qxF "$line" /usr/lib/consul-docker-host/defaults
}

# undo_former_settings: undo what the former version has set up and this one has switched off. What
# running containers may still use is only named.
undo_former_settings() {
    ! has_changed GUARD yes || /usr/lib/consul-docker-host/guard down || :
    ! has_changed REGISTRATOR yes || consul-docker-host forget || :
    if has_changed ENVIRONMENT yes; then
        /usr/lib/consul-docker-host/environment remove || :
        systemctl unset-environment CONSUL_HTTP_ADDR CONSUL_RPC_ADDR || :
    fi
    ! has_changed DOCKER_DNS daemon || echo "consul-docker-host: Docker keeps this host's DNS;" \
        'to undo that: consul-docker-host docker-dns off' >&2
    if has_changed ADDRESS || has_changed INTERFACE; then
        echo 'consul-docker-host: the address or its interface has changed; reboot this host' >&2
    fi
    rm -f /run/consul-docker-host/defaults.former
}

# take_effect installed|upgraded COMMAND: start or restart units as needed, without waiting for
# Consul; a disabled target stays disabled. With a version appended, COMMAND installs that version.
take_effect() {
    # The deploy has found that no unit and no setting changes, and its next step is `apply`.
    if [ -n "${CONSUL_DOCKER_HOST_ONLY_APPLICATIONS:-}" ]; then
        rm -f /run/consul-docker-host/defaults.former
        return 0
    fi
    # Our Registrator had a name that others use as well.
    case $(systemctl show -p ExecStart registrator.service 2>/dev/null) in
        */consul-docker-host/registrator*)
            systemctl stop registrator.service >/dev/null 2>&1 || true
            ;;
    esac
    systemctl daemon-reload >/dev/null 2>&1 || true
    if [ "$1" = upgraded ]; then
        version=$(sed -n 's/^VERSION=//p' /run/consul-docker-host/defaults.former 2>/dev/null |
            tr -d "'")
        stop_former_units
        undo_former_settings
        CONSUL_DOCKER_HOST_FORMER=$version CONSUL_DOCKER_HOST_REINSTALL=$2$version \
            /usr/lib/consul-docker-host/apply --upgrade || true
        # Release 0.8.0 has loaded this table.
        nft delete table inet consul_docker_host_failover 2>/dev/null || true
    else
        consul-docker-host cut-off --first 2>/dev/null || true
        # The report is about the host before anything is applied.
        consul-docker-host plan --brief 2>/dev/null || true
        /usr/lib/consul-docker-host/apply --package || true
    fi
    # The builder sets the overlay's symlinks in the directories NAME.target.wants.
    for link in $ENABLING; do
        [ ! -L "$link" ] || systemctl --no-block start "${link##*/}" || true
    done
    consul-docker-host block-list 2>/dev/null || true
    # These still run the code of the former version.
    systemctl --no-block try-restart consul-docker-host-watch.service \
        consul-docker-host-forwarder.service >/dev/null 2>&1 || true
    systemctl --no-block reload NetworkManager.service >/dev/null 2>&1 || true
    if [ "$1" = upgraded ] && grep -qs /systemd/system/ /usr/share/consul-docker-host/overlay; then
        CONSUL_DOCKER_HOST_FORMER=$version CONSUL_DOCKER_HOST_REINSTALL=$2$version \
            consul-docker-host failed-units || true
    fi
}

# keep_files_at_symlinks: see symlinks.sh
keep_files_at_symlinks() {
    list="$root/var/lib/consul-docker-host/kept-at-symlinks"
    [ -e "$list" ] || return 0
    while read -r file; do
        copy="${list%/*}/before$file"
        [ -e "$copy" ] || [ -L "$copy" ] || continue
        target=$(readlink "$root$file") || continue
        mv -fT "$copy" "$root$file"
        ! cmp -s "$root$file" "$root$file.rpmsave" || rm -f "$root$file.rpmsave"
        echo "consul-docker-host: keeping your $file; the package has a symlink to $target"
    done <"$list"
    rm -f "$list"
}

# print_next: the last line of a first installation; an upgrade has nothing to go on with
print_next() { consul-docker-host next-step 2>/dev/null || true; }
