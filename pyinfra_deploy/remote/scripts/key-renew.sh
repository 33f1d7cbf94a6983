#!/bin/sh
# key-renew.sh DEB_URL RPM_URL KEYS: gives our source of Consul's repository the pinned keys.
# shellcheck disable=SC1091,SC2034 # the parts read these variables
CONSUL_DEB_URL=$1 CONSUL_RPM_URL=$2 CONSUL_KEYS=$3
exec </dev/null
. ./parts/common.sh
. ./parts/family.sh
. ./parts/renew.sh
