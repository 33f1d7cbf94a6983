#!/bin/sh
# Part of preinst and posttrans: a daemon.json of the overlay replaces the one with which our
# installer has limited Docker's logs. dpkg and rpm would keep that one as the administrator's.
# shellcheck disable=SC2154 # each script sets it

# has_only_log_limit: the file is the one of cloud-init/parts/docker-logs.sh
has_only_log_limit() {
    file=/etc/docker/daemon.json limit='{"log-opts": {"max-size": "10m", "max-file": "3"}}'
    [ "$(cat "$root$file" 2>/dev/null)" = "$limit" ]
}

# drop_log_limit: before dpkg unpacks
drop_log_limit() {
    has_only_log_limit && is_coming "$file" && ! is_packaged "$file" || return 0
    rm "$root$file"
}

# replace_log_limit: afterwards, because rpm chooses the name .rpmnew before it runs any script
replace_log_limit() {
    has_only_log_limit && overlay_has keep "$file" && [ -e "$root$file.rpmnew" ] || return 0
    mv -fT "$root$file.rpmnew" "$root$file"
}
