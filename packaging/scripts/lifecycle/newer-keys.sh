#!/bin/sh
# Part of postrm and postun: an earlier version would report the keys that it does not know.
# shellcheck disable=SC2154 # each script sets it

# hide_newer_keys: the files of the next version are in place. Without these keys it leaves open
# what they could close.
hide_newer_keys() {
    set -- "$root/usr/lib/consul-docker-host/defaults" "$root/etc/default/consul-docker-host"
    [ -e "$1" ] || return 0
    for key in CLOUD_METADATA FORMER_PORTS; do
        ! grep -q "^$key=" "$1" || continue
        grep -qs "^$key=" "$2" || continue
        sed -i --follow-symlinks "s/^$key=/#&/" "$2" || :
        echo "consul-docker-host: this version has no $key, so that line is now a comment"
    done
}
