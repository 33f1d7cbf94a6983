# shellcheck shell=sh
# `add PACKAGE...` for dnf.
. ./proxy-rpm.sh
add() { retry dnf -qy install "$@"; }
