# shellcheck shell=sh disable=SC2154,SC2034
# $CONSUL_VERSION is the series or the release of the settings, or else the default series.

# Prints the first of the versions that it reads which belongs to it.
wanted() { grep -Em1 "^$(echo "$CONSUL_VERSION" | sed 's/\./[.]/g')([.+-]|\$)"; }

# choose SOURCE: sets $version to the newest wanted one of $offered, and pins Consul.
choose() {
    version=$(echo "$offered" | sort -Vr | wanted) ||
        fail "$1 has no Consul $CONSUL_VERSION; build with a consul.version that it has:" \
            "$(echo "$offered" | cut -d- -f1 | sort -Vru | head -n 12 | paste -sd' ')"
    pin_consul "$CONSUL_VERSION"
}
. ./kept-consul.sh
