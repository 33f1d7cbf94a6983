#!/bin/sh
# Runs in the root of an image.
#   pin VERSION DEFAULT   keep apt's upgrades within this series or at this release of Consul; with
#                         an empty VERSION, within the series of Consul's package for the image, or
#                         else within DEFAULT, unless the image already has Consul
#   version               print the version of the installed Consul, if there is one
set -eu
if [ "$1" = pin ]; then
    umask 022
    # shellcheck source=packaging/cloud-init/parts/pin-deb.sh
    . /var/tmp/bake/pin-deb.sh
    version=$2
    for deb in /var/tmp/bake/*.deb; do
        case $version:$(dpkg-deb --field "$deb" Package) in
            :consul) version=$(dpkg-deb --field "$deb" Version | cut -d. -f1,2) ;;
        esac
    done
    [ -n "$version" ] || command -v consul >/dev/null || version=$3
    [ -z "$version" ] || pin_consul "$version"
    exit
fi
# shellcheck disable=SC2016 # dpkg-query's own variables
dpkg-query -W -f '${db:Status-Status} ${Version}\n' consul 2>/dev/null |
    sed -n 's/^installed //p' | grep . ||
    consul version 2>/dev/null | sed -n '1s/^Consul v//p'
