#!/bin/sh
# Part of the deb's scripts that run after the unpacking: see deb-hold-files.sh.
# shellcheck disable=SC2154 # each script sets it

return_held_files() {
    held="$root/var/lib/consul-docker-host"
    [ ! -e "$held/deleted" ] || (cd "$root/" && xargs -rd '\n' rm -f) <"$held/deleted"
    find "$held/aside" ! -type d -printf '/%P\n' 2>/dev/null | while read -r file; do
        mkdir -p "$root${file%/*}"
        mv -fT "$held/aside$file" "$root$file"
    done
    rm -rf "$held/deleted" "$held/aside"
}
