#!/bin/sh
# Part of the maintainer scripts: remove the bytecode of our Python program.
# shellcheck disable=SC2154 # each script sets $root

# forget_compiled: remove what the installation translated, because no package owns it, and the
# directories that only this has kept since an upgrade
forget_compiled() {
    program="$root/usr/lib/consul-docker-host"
    find "$program" -name __pycache__ -prune -exec rm -rf {} + || true
    find "$program" -type d -empty -delete || true
}
