#!/bin/sh
# releases-read.sh DIRECTORY: prints in one line when the package was installed, in seconds, and the
# names of the files in the directory; then the record of deploys.
printf '%s' "$(stat -c %Y /usr/lib/consul-docker-host 2>/dev/null || echo 0)"
for file in "$1"/*; do
    printf ' %s' "${file##*/}"
done
echo
[ ! -e "$1/history.json" ] || cat "$1/history.json"
