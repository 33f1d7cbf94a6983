#!/bin/sh
# private-state.sh: reads lines of "SHA256 PATH". Prints "asked", which distinguishes an answer from
# silence, and then each path that has other content, or is not for this user alone.
echo asked
while read -r digest path; do
    file=${CONSUL_DOCKER_HOST_ROOT:-}$path
    [ "$(stat -c '%a %u' "$file" 2>/dev/null)" = "600 $(id -u)" ] &&
        [ "$(sha256sum <"$file")" = "$digest  -" ] || echo "$path"
done
