#!/bin/sh
# consul.sh: prints "asked", and then the version of Consul's program if this host has one.
echo asked
for program in consul /usr/bin/consul /usr/local/bin/consul /opt/consul/bin/consul; do
    if command -v "$program" >/dev/null 2>&1; then
        "$program" version | sed -n '1s/^Consul v//p' | grep . || echo unknown
        exit
    fi
done
