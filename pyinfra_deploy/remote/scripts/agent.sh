#!/bin/sh
# agent.sh PROGRAM: runs the text of agent.py, which uses the package on the host. It prints nothing
# without the package, and the reply "unusable" if Python cannot be used.
refuse() { printf '[{"state": "unusable", "text": "%s"}]\n' "$1"; }

if [ -e "${CONSUL_DOCKER_HOST_ROOT:-}/usr/lib/consul-docker-host/__main__.py" ]; then
    if command -v python3 >/dev/null; then
        python3 -ISB -c "$1" || refuse "python3 exited with $?"
    else
        refuse 'python3 is missing'
    fi
fi
