# shellcheck shell=sh disable=SC2154
# The body of dist/install.sh.
. ./by-hand.sh
. ./family.sh
. ./renew.sh
. ./download.sh
from=$(dirname "$0")/$(echo "$name" | sed 's/%2B/+/g')
if [ -f "$from" ]; then
    cat "$from" >"$package"
elif [ "$PACKAGE_URL" ]; then
    download
else
    fail "$from is missing; copy it there, or build with cloud_init.package_url"
fi
refresh
. ./verified.sh
