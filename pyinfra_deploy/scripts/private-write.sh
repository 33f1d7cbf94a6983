#!/bin/sh
# private-write.sh PATH: replaces the file atomically, for this user alone. Standard input has the
# SHA-256 in its first line, and then the text. Changes nothing unless the text is complete.
set -e
file=${CONSUL_DOCKER_HOST_ROOT:-}$1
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
mv -fT "$file.new" "$file"
