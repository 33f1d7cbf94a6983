#!/bin/sh
# consul.sh [version]: prints "asked", and then "present" if this host has Consul's program, or
# "offered" if its package manager can install it; with the argument, only the program's version.
. ./managers.sh

echo asked
for program in consul /usr/bin/consul /usr/local/bin/consul /opt/consul/bin/consul; do
    if command -v "$program" >/dev/null 2>&1; then
        if [ "${1:-}" = version ]; then
            "$program" version | sed -n '1s/^Consul v//p' | grep . || echo unknown
        else
            echo present
        fi
        exit
    fi
done
[ "${1:-}" != version ] || exit 0
if command -v apt-cache >/dev/null && apt-cache --quiet=0 policy consul 2>/dev/null |
    grep -q 'Candidate: [0-9]'; then
    echo offered
elif command -v dnf >/dev/null && [ -n "$(dnf --quiet repoquery consul 2>/dev/null)" ]; then
    echo offered
elif is_zypper && run_zypper --quiet search --match-exact consul >/dev/null; then
    echo offered
fi
