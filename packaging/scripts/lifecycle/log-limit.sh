#!/bin/sh
# Part of preinst and posttrans: a daemon.json of the overlay replaces the one with which our
# installer has limited Docker's logs. dpkg and rpm would keep that one as the administrator's.
# shellcheck disable=SC2154 # each script sets it

# has_only_log_limit: the file is the one of cloud-init/parts/docker-logs.sh
has_only_log_limit() {
    daemon_json=/etc/docker/daemon.json
    limit='{"log-opts": {"max-size": "10m", "max-file": "3"}}'
    [ "$(cat "$root$daemon_json" 2>/dev/null)" = "$limit" ]
}
