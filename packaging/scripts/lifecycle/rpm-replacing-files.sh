#!/bin/sh
# Part of postun. posttrans has copied the files of overlay.replace into place, and rpm does not
# know them. The builder sets their paths.

# remove_replacing_files: the list on the host is that of the version that stays. A package that has
# found one of them at its path has written its own file beside it.
remove_replacing_files() {
    printf '%s\n' "$REPLACING" | grep . | while read -r file; do
        ! overlay_has replace "$file" || continue
        if ! overlay_has keep "$file"; then
            rm -f "$file"
            [ ! -e "/var/lib/consul-docker-host/before$file" ] || continue
        fi
        [ ! -e "$file.rpmnew" ] || mv -fT "$file.rpmnew" "$file"
    done
}
