# shellcheck shell=sh disable=SC2154
# Defines `choose` and `pin_consul` for this host's package manager.
if [ "$format" = deb ]; then
    . ./pin-deb.sh
else
    . ./pin-rpm.sh
fi
. ./version.sh
