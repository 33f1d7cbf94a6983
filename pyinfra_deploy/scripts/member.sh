#!/bin/sh
# member.sh DIRECTORY: prints "asked", which distinguishes an answer from silence. If init or join
# has made the membership in DIRECTORY, these follow: the SHA-256 of the cluster's CA certificate,
# "forming" or "complete", and the record with role and datacenter. It needs no package.
echo asked
[ -d "$1" ] || exit 0
tr -d '[:space:]' <"$1/ca.pem" | sha256sum | cut -c 1-64
[ -e "$1/forming" ] && echo forming || echo complete
cat "$1/member.json" || :
