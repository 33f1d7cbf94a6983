#!/bin/sh
# apply.sh MARK: applies the host's settings and secrets, and then sets the time of the mark. The
# host does that only for its own files, and knows nothing of those that the inventory names.
# With --only-applications after MARK, their update begins before the rest is verified.
set -e
. ./failing.sh
watch_applications 0
trap stop_watching EXIT
[ "${2:-}" != --only-applications ] || export CONSUL_DOCKER_HOST_ONLY_APPLICATIONS=1
# The next step judges the applications: it knows cdh_patience and cdh_may_break, and prints why.
CONSUL_DOCKER_HOST_CHECK_FOLLOWS=1 consul-docker-host apply
touch -c "$1"
