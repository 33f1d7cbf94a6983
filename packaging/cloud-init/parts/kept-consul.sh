# shellcheck shell=sh disable=SC2154
# With consul.version, pins the Consul that a host already has.
# A pin of another version would let the next upgrade change the host's Consul.
if has consul; then
    version=$(consul version | sed -n '1s/^Consul v//p')
    if echo "$version" | wanted >/dev/null; then
        pin_consul "$CONSUL_VERSION"
    else
        echo "consul-docker-host: this host keeps its Consul $version;" \
            "consul.version is $CONSUL_VERSION" >&2
    fi
fi
