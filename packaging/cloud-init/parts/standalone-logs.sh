# shellcheck shell=sh disable=SC2154,SC2086
# On a standalone host, the file may already be there with nothing but our key $dns.
[ "$(cat $file)" != "{$dns}" ] || echo "{$dns, $logs}" >$file
