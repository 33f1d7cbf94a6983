#!/bin/sh
# Part of the maintainer scripts: write the bytecode of our Python program. It needs compiled.sh.
# shellcheck disable=SC2154 # each script sets $root

# compile_program: translate our Python program once. Otherwise each command does so, which takes
# half of its time. The files of two versions may have the same time and size, so hashes decide
# whether the translation is current. A module's bytes depend on what its process has compiled
# before, so each of the two processes gets a fixed half, which `-j 2` would not give them.
compile_program() {
    [ -z "$root" ] && ! is_compiled || return 0
    set -- timeout 60 python3 -I -m compileall -q --invalidation-mode checked-hash
    "$@" /usr/lib/consul-docker-host/host_program/c* >/dev/null 2>&1 &
    "$@" -x /host_program/c /usr/lib/consul-docker-host >/dev/null 2>&1 || :
    wait $! || :
    compiled_digest 2>/dev/null >/usr/lib/consul-docker-host/__pycache__/cksum || :
}
