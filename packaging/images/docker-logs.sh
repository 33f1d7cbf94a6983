#!/bin/sh
# Runs in the root of an image: limits the logs of a Docker that we have installed. It follows the
# user's files and scripts, whose own settings take precedence.
set -eu
cd /var/tmp/bake
[ -e new-docker ] || exit 0
if cmp -s /var/lib/consul-docker-host/daemon.json.written /etc/docker/daemon.json; then
    # The key dns comes last, so that turning it off on a host leaves the limit.
    consul-docker-host docker-dns off
    sh -eu docker-logs.sh
    consul-docker-host docker-dns on
else
    sh -eu docker-logs.sh
fi
