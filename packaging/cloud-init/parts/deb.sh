# shellcheck shell=sh
# `add PACKAGE...` for apt.
export DEBIAN_FRONTEND=noninteractive
. ./proxy-deb.sh
refresh() { retry apt-get -q update; }
add() { retry apt-get -qy -o Dpkg::Options::=--force-confold install "$@"; }
