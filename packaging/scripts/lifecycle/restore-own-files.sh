#!/bin/sh
# Part of the scripts that run after dpkg or rpm have removed files: see save-own-files.sh.
# shellcheck disable=SC2154 # each script sets it

# restore_own_files: give the host its files back whose paths the package no longer uses
restore_own_files() {
    copies="$root/var/lib/consul-docker-host/before"
    [ -d "$copies" ] || return 0
    find "$copies" ! -type d | while read -r copy; do
        file=${copy#"$copies"}
        [ ! -e "$root$file" ] && [ ! -L "$root$file" ] || continue
        # The administrator has deleted a file of the package, and the copy waits for the purge.
        case $file in
            /etc/dnsmasq.d/consul.conf | /etc/consul-docker-host/container.env) continue ;;
            /etc/profile.d/consul-docker-host.sh) continue ;;
        esac
        # dpkg may have unpacked another package's conffile here, and not configured it yet.
        ! overlay_has 'keep|replace' "${file%.dpkg-new}" || continue
        mkdir -p "$root${file%/*}"
        mv -fT "$copy" "$root$file" || exit
        ! cmp -s "$root$file" "$root$file.rpmsave" || rm -f "$root$file.rpmsave"
    done
}
