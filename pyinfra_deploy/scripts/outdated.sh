#!/bin/sh
# outdated.sh: prints the host's answer why its running agent needs a restart although no setting
# has changed; nothing without an agent, or on a host of a release that does not know this.
root=${CONSUL_DOCKER_HOST_ROOT:-}
library=$root/usr/lib/consul-docker-host
grep -sqx consul "$root"/proc/[0-9]*/comm || exit 0
program=$library/host_program
if [ -e "$program/consul/restarting" ] || [ -e "$program/consul/outdated.py" ]; then
    echo '{"action": "outdated"}' | python3 -ISB "$library" deploy 2>/dev/null || :
fi
