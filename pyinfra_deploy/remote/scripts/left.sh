#!/bin/sh
# left.sh: prints a line for each program that a removal leaves on this host: its name, and the
# addresses at which it serves other hosts.
for name in consul dnsmasq dockerd; do
    command -v "$name" >/dev/null || [ -x "/usr/sbin/$name" ] || continue
    open=$(
        ss -Hlntup 2>/dev/null | grep -F "\"$name\"" | awk '{ print $5 }' |
            grep -vE '^(127\.|\[::1\]|169\.254\.)' | sort -u | tr '\n' ' '
    )
    echo "$name ${open:-}"
done
