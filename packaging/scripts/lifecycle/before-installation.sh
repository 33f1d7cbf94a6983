#!/bin/sh
# Part of preinst of the deb and pre of the rpm: looks at the host before any of our files is there.
# $root is the directory that stands for /, empty on the host itself.
# shellcheck disable=SC2154 # each script sets it

# refuse_used_address: end the installation if something else on this host uses the address. Nothing
# of this package works without it, and with it on two places the host may lose its network.
refuse_used_address() {
    is_running_system || return 0
    user=$(user_of_address)
    [ -n "$user" ] || return 0
    echo "consul-docker-host: is not installed, because this host already uses $ADDRESS: $user." \
        'Give that network other addresses, or build the package with another link.address' >&2
    exit 1
}

# save_files_in_the_way: see save-own-files.sh; the builder sets the lists of this version
save_files_in_the_way() {
    save_files_at_symlinks && save_own_files "$OVERLAY" || return
    ! is_standalone || adopt_symlinks
    printf '%s\n' "$SYMLINKS" | files_at_symlinks | while read -r path; do
        note_file_at_symlink "$path" || exit
    done
}

# adopt_symlinks: those that a standalone snippet has made are not the host's own
adopt_symlinks() {
    printf '%s\n' "$SYMLINKS" | while IFS=$(printf '\t') read -r _ path target; do
        [ -L "$root$path" ] && [ "$(readlink "$root$path")" = "$target" ] || continue
        rm -f "$root/var/lib/consul-docker-host/before$path"
    done
}

# note_file_at_symlink FILE: if the host uses the file that was saved, the last script puts it back
note_file_at_symlink() {
    file=$1
    copy="$root/var/lib/consul-docker-host/before$file"
    has_copy || return 0
    [ "$(readlink "$root$file")" = "$(readlink "$copy")" ] || return 0
    [ -L "$copy" ] || [ "$(digest_by sha256sum)  -" = "$(sha256sum <"$copy")" ] || return 0
    printf '%s\n' "$file" >>"$root/var/lib/consul-docker-host/kept-at-symlinks"
}

# is_standalone: Consul, dnsmasq and Registrator are those of a standalone snippet, which the
# package replaces: see standalone.sh
is_standalone() { [ -d "$root/etc/consul-standalone" ]; }

# has_other_agent: another unit than consul.service, a supervisor or root runs an agent. One in a
# container that has its own network is not of this host, unless the port of its API is published.
has_other_agent() {
    is_running_system || return 1
    # grep also fails if one of the processes has ended meanwhile.
    files=$(grep -lsx consul /proc/[0-9]*/comm) || [ -n "$files" ] || return 1
    for file in $files; do
        process=${file%/comm}
        case $(tr '\0' ' ' 2>/dev/null <"$process/cmdline") in
            *consul\ agent\ * | *consul\ agent) ;;
            *) continue ;;
        esac
        ! is_persons "$process" || continue
        # In a container of its own, root may not see the networks of other users' processes.
        case $(readlink "$process/ns/net" 2>/dev/null) in
            '' | "$(readlink /proc/self/ns/net)") ;;
            *) is_api_open || continue ;;
        esac
        grep -q '/consul\.service$' "$process/cgroup" 2>/dev/null || return 0
    done
    return 1
}

# is_persons PROCESS: a person has started it, and no unit of this host. Anybody may give a program
# any name, and beside an agent that ran before, this package restricts nothing. The owner of the
# process's directory is not always its user: proc(5).
is_persons() {
    awk '$1 == "Uid:" && $3 >= 1000 { found = 1 } END { exit !found }' "$1/status" 2>/dev/null &&
        grep -qE '/(user[.]slice|(atd|crond?|sshd?(@[^/]*)?)[.]service)(/|$)' "$1/cgroup"
}

# is_api_open: a program of this host listens at port 8500, as Docker does for a container
is_api_open() { api_listeners | grep -q ':2134$'; }

# api_listeners: print the local addresses at which a program listens at port 8500 (2134) or 8501
# (2135). The state is 0A while it does. Anybody can open these ports, so those of people do not
# count, whose accounts have numbers from 1000 on. Without IPv6 the second file is missing, and awk
# fails.
api_listeners() {
    awk '$4 == "0A" && $2 ~ /:213[45]$/ && $8 < 1000 { print $2 }' \
        "$root/proc/net/tcp" "$root/proc/net/tcp6" 2>/dev/null || :
}

# note_other_agent: two agents would fight for their ports, so our target must not start
# consul.service beside another one
note_other_agent() {
    has_other_agent || return 0
    ! systemctl --quiet is-active consul.service 2>/dev/null || return 0
    ! systemctl --quiet is-enabled consul.service 2>/dev/null || return 0
    : >"$root/var/lib/consul-docker-host/other-agent"
}

# note_existing_consul: leave a mark if Consul already runs on this host, or ran and starts at the
# next boot. The mark is written now, because with our files even an interrupted installation takes
# effect at the next boot. Such a Consul keeps its identity: see consul/rendering/layers.py.
note_existing_consul() {
    ! is_standalone || return 0
    is_existing_consul || {
        note_site_names
        return 0
    }
    mkdir -p "$root/var/lib/consul-docker-host"
    : >"$root/var/lib/consul-docker-host/living-consul"
    note_other_agent
    note_closed_api
    sync "$root/var/lib/consul-docker-host/living-consul" 2>/dev/null || true
}

# note_site_names: leave a mark if this host finds Consul's names without an agent, because the
# site's name servers answer them. They continue to do so until the new agent has joined: see
# consul/rendering/upstream_fallback.py.
note_site_names() {
    is_running_system || return 0
    # The last dot keeps a search domain that answers every name from answering this one.
    timeout 3 getent ahostsv4 consul.service.consul. >/dev/null 2>&1 || return 0
    mkdir -p /var/lib/consul-docker-host
    : >/var/lib/consul-docker-host/site-names
}

# note_closed_api: leave a mark if Consul's API answers at the loopback address alone. No container
# reaches it, and without the administrator's decision none does by our address (access.py).
note_closed_api() {
    [ -z "$root" ] && ! is_chroot || return 0
    listening=$(api_listeners)
    others=$(printf '%s\n' "$listening" | grep -vxE \
        '[0-9A-F]{6}7F:213[45]|0{24}01000000:213[45]') || :
    [ -n "$listening" ] && [ -z "$others" ] || return 0
    : >"$root/var/lib/consul-docker-host/closed-before"
}

# note_other_registrar: leave a mark if another program registers this host's containers, which
# keeps our Registrator off: see registrars.sh
note_other_registrar() {
    is_running_system || return 0
    set -- registrator nomad
    [ ! -e /etc/systemd/system/consul-standalone-registrator.service ] || shift
    other=$(other_registrar "$@")
    [ -n "$other" ] || return 0
    mkdir -p /var/lib/consul-docker-host
    echo "$other" >/var/lib/consul-docker-host/other-registrar
}

# follow_former_registrar: the first release calls our registrar registrator.service. Its mask is
# copied to the new name; other changes were written for Registrator's image, so they are only
# reported. On any other host a unit of that name is the administrator's own.
follow_former_registrar() {
    grep -qs /consul-docker-host/registrator "$root/usr/lib/systemd/system/registrator.service" ||
        return 0
    unit=consul-docker-host-registrator.service
    echo "consul-docker-host: registrator.service is now $unit; use that name in scripts and units"
    for directory in "$root/etc/systemd/system" "$root/run/systemd/system"; do
        [ "$directory" != /run/systemd/system ] || ! is_chroot || continue
        former=$directory/registrator.service
        if [ "$(readlink "$former")" = /dev/null ]; then
            [ -L "$directory/$unit" ] || [ -e "$directory/$unit" ] ||
                ln -s /dev/null "$directory/$unit"
            echo "consul-docker-host: it stays masked; to undo that: systemctl unmask $unit"
        fi
        for file in "$former" "$former.d"/*.conf; do
            [ ! -f "$file" ] ||
                echo "consul-docker-host: $file does not apply to the new unit; to repeat your" \
                    "changes there: systemctl edit $unit" >&2
        done
    done
}

is_existing_consul() {
    command -v systemctl >/dev/null || return 1
    if is_running_system; then
        case $(systemctl is-active consul.service 2>/dev/null) in
            # One that is stopping may be that of a removal of this package a moment ago.
            active | activating | reloading) return 0 ;;
        esac
        ! has_other_agent || return 0
    fi
    systemctl ${root:+--root="$root"} --quiet is-enabled consul.service 2>/dev/null && has_data
}

# has_data: an agent writes its ID into its data directory at its first start
has_data() {
    for directory in /opt/consul /opt/consul/data /var/lib/consul /var/consul \
        $(data_directories); do
        [ ! -e "$root$directory/node-id" ] || return 0
    done
    return 1
}

# data_directories: print the data directories that Consul's files name. Its user owns these files,
# and a pipe would never end.
data_directories() {
    value='[[:space:]]*[=: ][[:space:]]*"*\(\/[A-Za-z0-9_./-]*\)'
    timeout 10 find -L "$root/etc/consul.d" "$root/etc/consul" "$root/opt/consul/config" \
        "$root/etc/systemd/system/consul.service" -maxdepth 2 -type f -size -32769 \
        -exec sed -n "s/.*data[_-]dir\"*$value.*/\1/p" {} + 2>/dev/null
}

# is_dnsmasq_serving: dnsmasq runs, or will after the next boot. One that has never started, because
# another program has the port, has served nobody.
is_dnsmasq_serving() {
    if is_running_system; then
        state=$(systemctl show -p ActiveState -p ActiveEnterTimestampMonotonic dnsmasq.service \
            2>/dev/null) || state=
        case $state in
            *ActiveState=active* | *ActiveState=reloading*) return 0 ;;
            *ActiveState=failed* | *ActiveState=activating*)
                ! printf '%s\n' "$state" | grep -qx 'ActiveEnterTimestampMonotonic=0' || return 1
                ;;
        esac
    fi
    [ -L "$root/etc/systemd/system/multi-user.target.wants/dnsmasq.service" ]
}

# is_dnsmasq_configured: a file of dnsmasq has settings, and is not as a package has installed it
is_dnsmasq_configured() {
    conffiles=$(dpkg-query --show --showformat '${Conffiles}\n' 2>/dev/null) || conffiles=
    unit=$root/etc/systemd/system/dnsmasq.service
    for file in "$root/etc/dnsmasq.conf" "$root"/etc/dnsmasq.d/* "$root/etc/default/dnsmasq" \
        "$unit" "$unit.d"/*.conf; do
        case $file in *.dpkg-* | *.rpmnew | *.rpmsave | *.rpmorig | *~) continue ;; esac
        [ -f "$file" ] || continue
        grep -q '^[[:space:]]*[^#[:space:]]' "$file" || continue
        digest=$(md5sum <"$file" 2>/dev/null) || digest=unknown
        case $conffiles in *" ${digest%% *}"*) continue ;; esac
        digest=$(sha256sum <"$file")
        case $(rpm ${root:+--root="$root"} --query --dump --file "${file#"$root"}" 2>/dev/null) in
            *" ${digest%% *} "*) ;;
            *) return 0 ;;
        esac
    done
    return 1
}

# note_open_dnsmasq: releases up to 0.8.0 let every dnsmasq serve the network that ran before them.
# Other machines may use it by now, so an upgrade only records this, and check names the remedy.
note_open_dnsmasq() {
    marker="$root/var/lib/consul-docker-host/dnsmasq-everywhere"
    [ -e "$marker" ] && [ ! -s "$marker" ] && ! is_dnsmasq_configured || return 0
    echo unconfigured-open >"$marker" || :
}

# note_open_gossip: up to release 0.8.0 an agent without a key admitted anybody. The next rendering
# keeps that if this host has a cluster: see consul/admission.py.
note_open_gossip() {
    choices="$root/var/lib/consul-docker-host/former-choices"
    if [ -e "$root/usr/bin/consul-docker-host" ]; then
        ! grep -qs ^OPEN_GOSSIP= "$root/usr/lib/consul-docker-host/defaults" || return 0
    elif is_standalone; then
        ! grep -qs serf-lan-bind "$root"/etc/systemd/system/consul.service.d/*-standalone.conf ||
            return 0
    else
        # A removed deb leaves this file, and only that of a later release leaves the directory.
        [ -e "$root/etc/consul-docker-host/container.env" ] && [ ! -d "$choices" ] || return 0
    fi
    mkdir -p "$choices" && echo unknown >"$choices/OPEN_GOSSIP"
}

# note_open_metadata: up to release 0.9.0 all containers reached the cloud's metadata service. Those
# that this host has keep that: see firewall/metadata.py.
note_open_metadata() {
    is_running_system && [ -e /usr/bin/consul-docker-host ] || return 0
    ! grep -qs ^CLOUD_METADATA= /usr/lib/consul-docker-host/defaults || return 0
    choices=/var/lib/consul-docker-host/former-choices
    mkdir -p $choices && : >$choices/CLOUD_METADATA
}

# note_dnsmasq: a dnsmasq without interface= or listen-address= answers at all addresses, and
# continues to do so if somebody has configured it and it served this host before. One that nobody
# has configured may have been installed for us a moment ago, as Ansible does. Its marker only keeps
# a removal from disabling it. One that is installed together with us is not enabled yet, and gets
# no marker. One that was switched off and has DHCP in its files may be the standby of another host,
# or a former server.
note_dnsmasq() {
    ! is_standalone || return 0
    # Written by a removal for a dnsmasq that had come with us: see stop_dnsmasq.
    removed="$root/etc/dnsmasq.d/consul-docker-host-removed.conf"
    if [ -e "$removed" ]; then
        rm -f "$removed"
        return 0
    fi
    if is_dnsmasq_serving; then
        marker="$root/var/lib/consul-docker-host/dnsmasq-everywhere"
        mkdir -p "${marker%/*}" && : >"$marker"
        if ! is_dnsmasq_configured; then
            echo unconfigured >"$marker"
            echo 'consul-docker-host: dnsmasq is unconfigured, so it answers no other machine;' \
                'to change that: consul-docker-host set DNS_LISTEN=ADDRESS'
        fi
    elif systemctl ${root:+--root="$root"} cat dnsmasq.service >/dev/null 2>&1 &&
        grep -qs '^[[:space:]]*dhcp-range' "$root"/etc/dnsmasq.conf "$root"/etc/dnsmasq.d/*; then
        mkdir -p "$root/var/lib/consul-docker-host" &&
            : >"$root/var/lib/consul-docker-host/dnsmasq-off"
    fi || :
}
