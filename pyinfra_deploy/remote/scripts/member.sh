#!/bin/sh
# member.sh DIRECTORY: prints "asked", which distinguishes an answer from silence. If init or join
# has made the membership in DIRECTORY, these follow: the SHA-256 of the CA's public key,
# "forming" or "complete", and the record with role and datacenter. It needs no package.
echo asked
[ -d "$1" ] || exit 0
# A CA that is extended keeps its key. Consul's keys follow the identifier of the curve P-256 and
# the header of a bit string. A certificate without such a key counts as a whole.
key=$(grep -v -e ----- "$1/ca.pem" | base64 -di 2>/dev/null | od -An -v -tx1 | tr -d ' \n' |
    grep -o '2a8648ce3d030107034200.\{130\}')
printf %s "${key:-$(tr -d '[:space:]' <"$1/ca.pem")}" | sha256sum | cut -c 1-64
[ -e "$1/forming" ] && echo forming || echo complete
cat "$1/member.json" || :
