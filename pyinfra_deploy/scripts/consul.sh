#!/bin/sh
# consul.sh: prints "asked", and then "present" if this host has Consul's program, or "offered" if
# its package manager can install it.
. ./managers.sh

echo asked
for program in consul /usr/bin/consul /usr/local/bin/consul /opt/consul/bin/consul; do
    if command -v "$program" >/dev/null 2>&1; then
        echo present
        exit
    fi
done
if command -v apt-cache >/dev/null && apt-cache --quiet=0 policy consul 2>/dev/null |
    grep -q 'Candidate: [0-9]'; then
    echo offered
elif command -v dnf >/dev/null && [ -n "$(dnf --quiet repoquery consul 2>/dev/null)" ]; then
    echo offered
elif is_zypper && run_zypper --quiet search --match-exact consul >/dev/null; then
    echo offered
fi
