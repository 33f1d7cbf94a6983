#!/bin/sh
# Part of the scripts that run before dpkg or rpm change files: prepares for what the installed
# version has in /etc, and the one that comes has not. It needs save-own-files.sh and
# path-lists.sh.
# shellcheck disable=SC2154 # each script sets it

# is_coming FILE: the builder sets the list of this version's files in /etc
is_coming() { has_line "$ETC_FILES" "$1"; }

# dropped_files: print "DIGEST PATH" for each. The first release's settings have their own rules.
dropped_files() {
    settings=$(printf '/etc/%s\n' default/consul-docker-host consul.d/agent.json \
        consul.d/interfaces.json)
    packaged_digests | grep '^[^ ]* /etc/' | LC_ALL=C sort -u | without "$ETC_FILES" |
        without "$settings"
}

# keep_edited_files: copy each dropped file that is not as the package wrote it to "before", from
# where the last script restores it, and list those that are not the host's own for `check`
keep_edited_files() {
    list="$root/var/lib/consul-docker-host/dropped-edited"
    edited=$(
        [ ! -e "$list" ] || while read -r path; do
            is_coming "$path" || [ ! -e "$root$path" ] || printf '%s\n' "$path"
        done <"$list"
        dropped=$(dropped_files)
        printf '%s\n' "$dropped" | without "$(printf '%s\n' "$dropped" | list_untouched)" |
            while read -r sum path; do keep_edited_file "$sum" "$path"; done
    )
    rm -f "$list"
    [ -z "$edited" ] || printf '%s\n' "$edited" | LC_ALL=C sort -u >"$list"
}

keep_edited_file() {
    digest=$1
    file=$2
    copy="$root/var/lib/consul-docker-host/before$file"
    rm -f "$root$file.dpkg-dist" "$root$file.rpmnew"
    [ -f "$root$file" ] || [ -L "$root$file" ] || return 0
    [ "$digest" != "$(digest_by md5sum)" ] || return 0
    [ "$digest" != "$(digest_by sha256sum)" ] || return 0
    ! overlay_has replace "$file" || return 0
    has_copy || printf '%s\n' "$file"
    echo "consul-docker-host: keeping your $file, which the package no longer has" >&2
    mkdir -p "${copy%/*}"
    cp -aT --remove-destination "$root$file" "$copy"
}

# note_former_version: leave what the last script compares with the new version
note_former_version() {
    note=/run/consul-docker-host/defaults.former
    is_running_system && [ -d "${note%/*}" ] || return 0
    [ -e $note ] || cp /usr/lib/consul-docker-host/defaults $note 2>/dev/null || :
    note_former_overlay
}

# note_former_overlay: leave the list of the installed overlay, and the text of its units and
# drop-ins, for the host program's overlay.py
note_former_overlay() {
    note=/run/consul-docker-host/overlay.former
    [ ! -e $note ] || return 0
    listed=$(cat /usr/share/consul-docker-host/overlay 2>/dev/null) || listed=
    [ -n "$listed$OVERLAY" ] || return 0
    {
        printf '%s\n' "$listed"
        printf '%s\n' "$listed" | cut -d ' ' -f 3- | grep /systemd/system/ | while read -r file; do
            cat "$file" 2>/dev/null || :
            echo
        done
    } >$note
}
