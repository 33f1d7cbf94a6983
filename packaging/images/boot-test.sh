#!/bin/sh
# Tests a booted image and reports through the port "proof", one line per check:
#   proof: ok CHECK   proof: broken CHECK: REASON   proof: skipped CHECK: REASON
# boot-test-end.sh goes on with the applications, and writes the last line:   proof: end
set -u
# shellcheck source=/dev/null
. /usr/lib/consul-docker-host/defaults
API=http://$ADDRESS:$HTTP_PORT/v1
# An emulated machine is too slow for the seconds that a check gives to Docker and nft.
export CONSUL_DOCKER_HOST_PATIENCE=10
exec >/dev/virtio-ports/proof 2>&1

# check NAME COMMAND...: report ok if the command exits with 0, and its output as the reason if not
check() {
    name=$1
    shift
    if reason=$("$@" 2>&1); then
        echo "proof: ok $name"
    else
        reason=$(printf '%s' "${reason:-$*}" | tail -n 3 | tr '\n' ' ')
        echo "proof: broken $name: $reason"
        IS_BROKEN=yes
    fi
}

# until_ok SECONDS COMMAND...: repeat the command until it exits with 0 or the time is over
until_ok() {
    end=$(($(date +%s) + $1))
    shift
    until output=$("$@" 2>&1); do
        if [ "$(date +%s)" -ge "$end" ]; then
            echo "$output"
            return 1
        fi
        sleep 2
    done
}

first_boot() {
    case $(timeout 600 cloud-init status --wait --long) in
        *'status: done'*) ;;
        *)
            cloud-init status --long
            return 1
            ;;
    esac
}

units() {
    listed=$(systemctl --failed --no-legend --plain) || return 1
    failed=
    for unit in $(echo "$listed" | cut -d ' ' -f 1); do
        case " $EXCUSED " in
            *" $unit "*) ;;
            *) failed="$failed $unit" ;;
        esac
    done
    [ -z "$failed" ] || ! echo "${failed# }"
}

answers() {
    python3 -IB /run/boot_test_answers.py "$@"
}

# Without a preloaded image the link of Registrator may be broken, because there is no registry.
healthy() {
    consul-docker-host check --json >/run/check.json
    answers healthy "$HAS_REGISTRATOR" "$EXCUSED" </run/check.json
}

# The unit removes each file that Docker has loaded.
loaded() {
    left=$(ls /var/lib/consul-docker-host/preload 2>/dev/null)
    [ -n "$left" ] || return 0
    journalctl --boot --output=cat _SYSTEMD_UNIT=consul-docker-host-preload.service | tail -n 3
    return 1
}

own_identity() {
    [ "$(wc -c </etc/machine-id)" = 33 ] &&
        ls /etc/ssh/ssh_host_*_key >/dev/null &&
        [ -s /opt/consul/node-id ]
}

grown() { [ "$(df -Pk / | awk 'END { print $2 }')" -gt "$1" ]; }

metadata() {
    case $(ip route get 169.254.169.254) in
        *"$INTERFACE"*) return 1 ;;
    esac
}

outside_names() {
    [ -n "$(getent hosts localhost)" ] &&
        [ -s /etc/resolv.conf ] &&
        grep -q '^nameserver' /etc/resolv.conf
}

# shellcheck disable=SC2046 # the options must be split into words
in_container() {
    docker run --rm --volume /usr:/usr:ro \
        --volume /run/boot_test_answers.py:/run/boot_test_answers.py:ro \
        $(consul-docker-host env --docker) proof:latest "$@"
}

asks_in_container() {
    in_container python3 -IB /run/boot_test_answers.py "$@"
}

# The test's image contains the host's own programs, so that no registry is needed.
make_image() {
    mkdir -p /run/proof && cd /run/proof || return 1
    for name in bin sbin lib lib64; do
        ln -s usr/$name $name
    done
    mkdir usr tmp etc run
    tar -c . | docker import --change 'ENV PATH=/usr/sbin:/usr/bin' - proof:latest
}

HAS_REGISTRATOR=no IS_BROKEN=no
if [ -n "$(ls /var/lib/consul-docker-host/preload 2>/dev/null)" ]; then
    systemctl start consul-docker-host-preload.service
fi
if [ "$REGISTRATOR_ENGINE" = native ] ||
    docker image inspect "$REGISTRATOR_IMAGE" >/dev/null 2>&1; then
    HAS_REGISTRATOR=$REGISTRATOR
fi

check 'cloud-init has finished the first boot' first_boot
check 'the root has grown to the disk' grown "$GROWN_KIB"
check 'no container image is left to load' loaded
check 'Consul leads its cluster' until_ok 400 answers has "$API/status/leader" :
check 'the host is healthy' until_ok 400 healthy
check 'no unit has failed' units
check 'machine ID, host keys and node ID are its own' own_identity
check 'names are resolved' outside_names
check "the cloud's metadata address is not affected" metadata
check 'Docker imports an image' make_image
check 'a container reaches the agent at the address' \
    asks_in_container has "$API/agent/self" NodeName
check 'a container finds Consul by name' in_container getent hosts "consul.service.$DOMAIN"
if [ "$HAS_REGISTRATOR" = yes ]; then
    docker run --detach --name proof --env SERVICE_NAME=proof --publish 8081:80 \
        --volume /usr:/usr:ro proof:latest sleep 300 >/dev/null
    check 'Registrator registers a container' \
        until_ok 400 asks_in_container has "$API/catalog/service/proof" ServiceID
    docker rm --force proof >/dev/null
elif [ "$REGISTRATOR" = yes ]; then
    echo 'proof: skipped Registrator registers a container: its image was not preloaded'
else
    echo 'proof: skipped Registrator registers a container: it is switched off'
fi
# The build fails anyway, and an application's fault may only be a consequence.
[ "$IS_BROKEN" = no ] || rm -f /var/lib/proof/rounds.json
[ "$HAS_REGISTRATOR" = yes ] || DOMAIN=
exec sh /var/lib/proof/boot-test-end.sh first "$DOMAIN"
