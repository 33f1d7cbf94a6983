#!/bin/sh
# Part of preinst. The user's files in /etc are no conffiles, because unattended-upgrades skips a
# package if it expects dpkg to ask about one. So dpkg overwrites them, and the scripts keep what
# the host has made of them. It follows save_own_files, which sets the lists.
# shellcheck disable=SC2154 # each script sets it

# hold_files: copy each file that is not the package's to "edited", or to "aside" if the new version
# has nothing new for it. The postrm of 0.8.0 deletes an unchanged conffile that becomes a plain
# file, so those are copied too.
hold_files() {
    rm -f "$notes/deleted"
    plain=$(printf '%s\n' "$untouched" | without "$(list_conffiles "$package")")
    printf '%s\n' "$OVERLAY" | grep '^keep ' | without "$(list_replacing)" | without "$plain" |
        while read -r _ sum path; do hold_file "$sum" "$path" || exit; done
}

hold_file() {
    file=$2 place=edited
    [ -f "$root$file" ] || [ -L "$root$file" ] || return 0
    own=$(digest_by sha256sum)
    if [ "$own" = "$1" ]; then
        # An interrupted installation has already written the package's.
        [ -z "$(ls -d "$notes/aside$file" "$notes/edited$file" 2>/dev/null)" ] || return 0
        place=aside
    elif has_line "$listed" "keep $1 $file"; then
        place=aside
    elif has_line "$listed" "keep $own $file" ||
        has_line "$digests" "$(digest_by md5sum) $file"; then
        return 0
    fi
    mkdir -p "$notes/$place${file%/*}"
    cp -aT --remove-destination "$root$file" "$notes/$place$file"
    [ -L "$notes/$place$file" ] || sync "$notes/$place$file"
}

# note_deleted_files: they stay deleted
note_deleted_files() {
    mkdir -p "$notes"
    replacing=$(printf '%s\n' "$OVERLAY" | grep '^replace ') || :
    printf '%s\n' "$listed" | grep '^keep ' | without "$replacing" | while read -r _ _ path; do
        [ -e "$root$path" ] || [ -L "$root$path" ] || [ -e "$root$path.dpkg-new" ] ||
            printf '.%s\n' "$path" >>"$notes/deleted"
    done
}
