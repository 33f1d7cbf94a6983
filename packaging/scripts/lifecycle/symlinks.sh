#!/bin/sh
# Part of the scripts that let a host keep its own file where the overlay has a symlink in /etc.
# A symlink cannot be a conffile, so the overlay's list calls each one "replace", which earlier
# releases understand as well. The host's file waits in "before" while dpkg or rpm work.
# shellcheck disable=SC2154 # each script sets it

installed_symlinks() { cat "$root/usr/share/consul-docker-host/symlinks" 2>/dev/null || :; }

# files_at_symlinks <LIST: print the paths at which the host has something else, and may keep it
files_at_symlinks() {
    while IFS=$(printf '\t') read -r kind path target; do
        [ "$kind" = keep ] && [ "$(readlink "$root$path")" != "$target" ] || continue
        [ -f "$root$path" ] || [ -L "$root$path" ] || continue
        printf '%s\n' "$path"
    done
}

save_file_at_symlink() {
    copy="$root/var/lib/consul-docker-host/before$1"
    mkdir -p "${copy%/*}" && cp -aT --remove-destination "$root$1" "$copy"
}

save_files_at_symlinks() {
    installed_symlinks | files_at_symlinks | while read -r path; do
        save_file_at_symlink "$path" || exit
    done
}
