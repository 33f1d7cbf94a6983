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
