# shellcheck shell=sh disable=SC2154
# Pins Consul at $CONSUL_VERSION, and installs nothing.
if command -v apt-get >/dev/null; then
    . ./pin-deb.sh
else
    . ./pin-rpm.sh
fi
. ./own-series.sh
pin_consul "$CONSUL_VERSION"
