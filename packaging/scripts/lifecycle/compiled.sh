#!/bin/sh
# Part of the maintainer scripts: the bytecode of our Python program, which no package owns. Most
# upgrades change only applications, and keep it.
# shellcheck disable=SC2154 # each script sets $root

compiled_digest() {
    {
        python3 --version
        find /usr/lib/consul-docker-host -name '*.py' -o -name '*.pyc' | LC_ALL=C sort | xargs cat
    } 2>/dev/null | cksum
}

# is_compiled: Python, the program and its bytecode are as compile_program has left them
is_compiled() {
    [ -z "$root" ] && grep -qsxF "$(compiled_digest)" /usr/lib/consul-docker-host/__pycache__/cksum
}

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

# forget_compiled: remove what the installation translated, because no package owns it, and the
# directories that only this has kept since an upgrade
forget_compiled() {
    program="$root/usr/lib/consul-docker-host"
    find "$program" -name __pycache__ -prune -exec rm -rf {} + || true
    find "$program" -type d -empty -delete || true
}
