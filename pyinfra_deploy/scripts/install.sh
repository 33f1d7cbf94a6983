#!/bin/sh
# install.sh FAMILY [--reinstall] TARGET...: installs exactly these packages, newer or older ones;
# the package lists are refreshed only if they are not sufficient.
family=$1
shift
if [ "$family" = rpm ]; then
    action=install
    if [ "$1" = --reinstall ]; then
        action=reinstall
        shift
    fi
    dnf --assumeyes $action "$@" || dnf --assumeyes --refresh $action "$@"
    exit
fi
export DEBIAN_FRONTEND=noninteractive
# This waits for another apt that is running, and first completes an interrupted run of dpkg.
apt() {
    dpkg --configure --pending --force-confdef --force-confold &&
        apt-get --yes -o DPkg::Lock::Timeout=120 -o Dpkg::Options::=--force-confdef \
            -o Dpkg::Options::=--force-confold install --allow-downgrades "$@"
}
apt "$@" || { apt-get update && apt "$@"; }
