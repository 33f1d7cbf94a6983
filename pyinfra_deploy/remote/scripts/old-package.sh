#!/bin/sh
# old-package.sh: prints "old" if the host's package is of a release before 0.6.0. A user's package
# has its own name and version, so the release is known by a file that 0.6.0 has added. The
# database of dpkg or rpm distinguishes an old package from one that has lost this file.
COMMAND=/usr/bin/consul-docker-host
MARKER=/usr/lib/consul-docker-host/host_program/health/codes.py
root=${CONSUL_DOCKER_HOST_ROOT:-}

is_packaged() { dpkg-query -S "$1" >/dev/null 2>&1 || rpm -qf "$1" >/dev/null 2>&1; }

if [ -e "$root$COMMAND" ] && [ ! -e "$root$MARKER" ]; then
    ! is_packaged $COMMAND || is_packaged $MARKER || echo old
fi
