#!/bin/sh
# private-state.sh: reads lines of "SHA256 PATH [UID]". Prints "asked", which distinguishes an
# answer from silence, and then each path that has other content, or is not for that user (or this
# one) alone.
echo asked
while read -r digest path owner; do
    file=${CONSUL_DOCKER_HOST_ROOT:-}$path
    [ "$(stat -c '%a %u' "$file" 2>/dev/null)" = "600 ${owner:-$(id -u)}" ] &&
        [ "$(sha256sum <"$file")" = "$digest  -" ] || echo "$path"
done
