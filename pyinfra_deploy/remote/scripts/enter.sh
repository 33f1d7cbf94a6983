#!/bin/sh
# enter.sh DIRECTORY ARGUMENT...: runs init, or join with the token on standard input; fails unless
# the membership in DIRECTORY is complete afterwards. The commands also fail for an item of the
# check that the inventory allows to be broken, so the deploy's next steps judge the health.
directory=$1
shift
consul-docker-host "$@" || { [ -d "$directory" ] && [ ! -e "$directory/forming" ]; }
