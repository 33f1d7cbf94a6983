# shellcheck shell=sh
# pin_consul VERSION: apt offers only that series (2.0) or release (2.0.3) of consul, from any
# source. It needs no other part. Below a priority of 1000 apt downgrades nothing.

pin_consul() {
    mkdir -p /etc/apt/preferences.d
    printf '%s\n' \
        "# Keeps Consul at $1. To move it, change the version below and run: apt install consul" \
        'Package: consul' "Pin: version /^$(echo "$1" | sed 's/\./[.]/g')([.+-]|\$)/" \
        'Pin-Priority: 990' '' 'Package: consul' 'Pin: version *' 'Pin-Priority: -1' \
        >/etc/apt/preferences.d/consul.pref
}
