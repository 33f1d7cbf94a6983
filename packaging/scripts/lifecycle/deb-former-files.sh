#!/bin/sh
# Part of the deb's scripts.
# shellcheck disable=SC2154 # each script sets it

# put_former_files_aside PACKAGE: rename files of an earlier version that Consul would still read,
# unless the administrator has changed them. dpkg leaves them, because they were conffiles, and
# forgets them only if they are missing when it unpacks.
put_former_files_aside() {
    dpkg-query --show --showformat '${Conffiles}\n' "$1" 2>/dev/null |
        while read -r file sum _; do
            case $file in
                /etc/consul.d/agent.json | /etc/consul.d/interfaces.json) ;;
                *) continue ;;
            esac
            [ -f "$root$file" ] || continue
            case $(md5sum "$root$file") in
                "$sum "*) mv -fT "$root$file" "$root$file.dpkg-remove" ;;
            esac
        done
}

# list_packaged: print the files in /etc that any package has
list_packaged() { dpkg-query --search '/etc/*' 2>/dev/null || :; }
