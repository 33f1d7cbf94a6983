#!/bin/sh
# private-write.sh PATH [UID]: replaces the file atomically, for that user (or this one) alone.
# Standard input has the SHA-256 in its first line, and then the text. Changes nothing unless the
# text is complete. `cdh test` writes its secrets with this script too.
set -e
file=${CONSUL_DOCKER_HOST_ROOT:-}$1
owner=${2:-$(id -u)}
directory=${file%/*}/
read -r digest
(umask 022 && mkdir -p "$(dirname "$directory")")
umask 077
mkdir -p "$directory"
case $1 in /etc/consul-docker-host/applications/*) chmod 0700 "$directory" ;; esac
rm -f "$file.new"
trap 'rm -f "$file.new"' EXIT
cat >"$file.new"
if [ "$(sha256sum <"$file.new")" != "$digest  -" ]; then
    echo "$1: only a part has arrived" >&2
    exit 1
fi
if [ -f "$file" ] && [ ! -L "$file" ] && [ "$(sha256sum <"$file")" = "$digest  -" ]; then
    # No container is replaced for the same content, and a running one would keep a replaced file.
    chown "$owner" "$file"
    chmod 0600 "$file"
else
    chown "$owner" "$file.new"
    mv -fT "$file.new" "$file"
fi
