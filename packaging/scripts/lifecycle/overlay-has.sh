#!/bin/sh
# Part of the scripts that read the list of the overlay: see save-own-files.sh.
# shellcheck disable=SC2154 # each script sets it

# overlay_has KINDS FILE: the installed version lists the file with one of the kinds
overlay_has() {
    sed -nE "s/^($1) [^ ]* //p" "$root/usr/share/consul-docker-host/overlay" 2>/dev/null |
        grep -qxF "$2"
}
