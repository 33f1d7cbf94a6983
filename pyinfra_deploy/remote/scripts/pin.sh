#!/bin/sh
# pin.sh FAMILY VERSION: pins Consul, by the function that the installers use.
# shellcheck disable=SC1091
set -eu
umask 022
if [ "$1" = deb ]; then
    . ./parts/pin-deb.sh
else
    . ./parts/pin-rpm.sh
fi
pin_consul "$2"
