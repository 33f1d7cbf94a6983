#!/bin/sh
# Part of postinst of the deb and posttrans of the rpm: takes over a host that a standalone snippet
# has set up (packaging/standalone/). $root is the directory that stands for /.
# shellcheck disable=SC2154 # each script sets it

# replace_standalone: stop the snippet's units and remove its files. Consul keeps its data, and the
# package starts it again.
replace_standalone() {
    former="$root/etc/consul-standalone"
    [ -d "$former" ] || return 0
    adopt_host_keys "$former/host-keys" "$root/etc/default/consul-docker-host"
    if is_running_system; then
        for unit in consul-standalone-resolver.path consul-standalone-registrator.service \
            consul.service dnsmasq.service consul-standalone.service; do
            systemctl stop $unit 2>/dev/null || :
            systemctl reset-failed $unit 2>/dev/null || :
        done
        nft delete table inet consul_standalone 2>/dev/null || :
    fi
    if [ "$(head -n 1 "$root/etc/resolv.conf" 2>/dev/null)" = "nameserver $ADDRESS" ]; then
        rest=$(sed 1d "$root/etc/resolv.conf")
        printf '%s\n' "$rest" >"$root/etc/resolv.conf" || :
    fi
    for directory in dnsmasq.d profile.d NetworkManager/conf.d systemd; do
        find "$root/etc/$directory" ! -type d -name '*consul-standalone*' -delete 2>/dev/null || :
    done
    rm -f "$root/etc/systemd/system/multi-user.target.wants/consul.service"
    is_chroot || rm -rf "$root/run/consul-standalone"
    rm -rf "$former.old"
    [ ! -f "$former/sums" ] || prefer_packaged <"$former/sums"
    mv "$former" "$former.old"
    echo 'consul-docker-host: replaces the standalone setup; /etc/consul-standalone.old is not read'
}

# adopt_host_keys FROM TO: add the snippet's keys to the settings file, except those that it has
adopt_host_keys() {
    [ -f "$1" ] || return 0
    mkdir -p "${2%/*}"
    [ -e "$2" ] || cp "$root/usr/lib/consul-docker-host/templates/settings" "$2"
    grep '^[A-Z]' "$1" | while read -r line; do
        ! LC_ALL=C grep -qiE "^[^#;A-Z_]*(export\s+)?${line%%=*}\s*=" "$2" || continue
        [ -z "$(tail -c 1 "$2")" ] || echo >>"$2"
        printf '%s\n' "$line" >>"$2"
    done
}

# prefer_packaged <SUMS: a file that the package has too, and that nobody has edited, is not the
# administrator's version. preinst has moved it to "before"; rpm has put its own beside it.
prefer_packaged() {
    while read -r sum file; do
        aside="$root/var/lib/consul-docker-host/before$file"
        if has_sum "$aside" "$sum"; then
            rm -f "$aside"
        elif [ -e "$root$file.rpmnew" ] && has_sum "$root$file" "$sum"; then
            mv -fT "$root$file.rpmnew" "$root$file"
        fi
    done
}

has_sum() { [ -f "$1" ] && [ "$(timeout 10 sha256sum "$1" | cut -c 1-64)" = "$2" ]; }
