# shellcheck shell=sh disable=SC2154,SC2086
# Gives the containers of a new Docker on a standalone host our DNS server, by the key $dns.
[ -e $file ] || echo "{$dns}" >$file
