#!/bin/sh
# Part of the scripts that run before dpkg or rpm change files: copies the host's own files that
# have paths of the overlay, because both would delete or overwrite them. The package lists its
# overlay in lines "keep|replace SHA256 PATH". A script that includes this defines packaged_digests,
# which prints "DIGEST PATH" for each file of the installed version.
# shellcheck disable=SC2154 # each script sets it

# save_own_files LIST: of the version that comes. Earlier releases have no list, so each changed
# file of theirs in /etc counts as the host's.
save_own_files() {
    digests=$(packaged_digests)
    listed=$(cat "$root/usr/share/consul-docker-host/overlay" 2>/dev/null ||
        cat "$root/var/lib/consul-docker-host/overlay.removed" 2>/dev/null) || listed=
    # A first installation may precede that of awk, so uniq takes these out of the list.
    untouched=$(printf '%s\n' "$digests" | grep -v ' /usr/[a-z]*/consul-docker-host/' |
        list_untouched)
    {
        printf '%s\n' "$1" | cut -d ' ' -f 3-
        printf '%s\n' "$digests" | sed -nE '/consul-docker-host|\/dnsmasq.d\/consul.conf$/d
            /\/consul.d\/(agent|interfaces).json$/d; s|^[^ ]* (/etc/.*)|\1|p'
    } | LC_ALL=C sort -u | { cat && printf '%s\n' "$untouched" "$untouched"; } |
        LC_ALL=C sort | LC_ALL=C uniq -u | while read -r path; do
        save_own_file "$1" "$path" || exit
    done
}

save_own_file() {
    file=$2 copy="$root/var/lib/consul-docker-host/before$2"
    [ -f "$root$file" ] || [ -L "$root$file" ] || return 0
    installed=$(entry_of "$listed") coming=$(entry_of "$1")
    if [ "${installed% *}" = replace ]; then
        # The next version lets the host keep its file, so the last script gives it back.
        [ "${coming% *}" = keep ] && has_copy || return 0
        back="$root/var/lib/consul-docker-host/edited$file"
        mkdir -p "${back%/*}" && cp -aT --remove-destination "$copy" "$back"
    elif is_own_file; then
        mkdir -p "${copy%/*}" && cp -aT --remove-destination "$root$file" "$copy"
    fi
}

has_line() { printf '%s\n' "$1" | grep -qxF "$2"; }

has_copy() { [ -e "$copy" ] || [ -L "$copy" ]; }

# is_own_file: $file is not what the package has written, and $copy is to have it
is_own_file() {
    sha=$(digest_by sha256sum) md5=$(digest_by md5sum)
    ! has_line "$digests" "$sha $file" && ! has_line "$digests" "$md5 $file" || return 1
    if has_copy; then
        # An interrupted installation has already written the package's.
        [ ! -L "$root$file" ] || [ -n "$installed" ] || [ "${coming% *}" != replace ] || return 1
        [ "$sha" != "${coming#* }" ]
    else
        [ -z "$installed" ] || [ "${coming% *}" = replace ]
    fi
}

# entry_of LIST: print the kind and the digest of $file
entry_of() {
    printf '%s\n' "$1" | file=$file awk 'substr($0, length($1 $2) + 3) == ENVIRON["file"] {
        print $1, $2 }'
}

# digest_by PROGRAM: Consul's user may put a link or a pipe in the place of $file
digest_by() {
    { dd if="$root$file" iflag=nofollow,nonblock || echo link; } 2>/dev/null |
        "$1" | cut -d ' ' -f 1
}

# list_untouched <LINES "DIGEST PATH": print the files that are as the package has written them, and
# that have no copy. Consul's user may put a pipe in the place of a file at any time.
list_untouched() {
    sums=$(while read -r sum path; do
        for other in "$path.dpkg-dist" "$path.rpmnew" "/var/lib/consul-docker-host/before$path"; do
            [ ! -e "$root$other" ] && [ ! -L "$root$other" ] || continue 2
        done
        [ -L "$root$path" ] || [ ! -f "$root$path" ] || printf '%s  .%s\n' "$sum" "$path"
    done)
    for program in md5sum sha256sum; do
        printf '%s\n' "$sums" | (cd "$root/" && LC_ALL=C timeout 60 "$program" -c) || :
    done 2>/dev/null | sed -n 's/^\.\(.*\): OK$/\1/p'
}
