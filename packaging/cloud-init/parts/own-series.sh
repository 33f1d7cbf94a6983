# shellcheck shell=sh disable=SC2034
# The default series never moves the Consul that a host has.
if command -v consul >/dev/null; then
    CONSUL_VERSION=$(consul version | sed -n '1s/^Consul v//p' | cut -d. -f1,2)
fi
