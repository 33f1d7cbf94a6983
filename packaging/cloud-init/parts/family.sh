# shellcheck shell=sh disable=SC2034
# Sets $format, and defines `get`, and `refresh` and `add` for this host's package manager.
. ./get.sh
if has apt-get; then
    format=deb
    . ./deb.sh
else
    format=rpm
    refresh() { :; }
    . ./rpm.sh
    has dnf || add() { retry zypper -n install --allow-unsigned-rpm "$@"; }
fi
