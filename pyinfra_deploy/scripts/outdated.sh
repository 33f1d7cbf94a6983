#!/bin/sh
# outdated.sh: prints the host's answer why its running agent needs a restart although no setting
# has changed; nothing on a host of a release that does not know this.
library=${CONSUL_DOCKER_HOST_ROOT:-}/usr/lib/consul-docker-host
if [ -e "$library/host_program/consul/outdated.py" ]; then
    echo '{"action": "outdated"}' | python3 -ISB "$library" deploy 2>/dev/null || :
fi
