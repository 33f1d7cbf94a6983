#!/bin/sh
# outdated.sh: prints the host's answer why its running agent needs a restart although no setting
# has changed; nothing without an agent, or without the package.
root=${CONSUL_DOCKER_HOST_ROOT:-}
grep -sqx consul "$root"/proc/[0-9]*/comm || exit 0
echo '{"action": "outdated"}' |
    python3 -ISB "$root/usr/lib/consul-docker-host" deploy 2>/dev/null || :
