# Functions that find out whether something else on this host uses our address. The package's
# installation includes them, before any of our files is there, so they need only $ADDRESS.
# shellcheck shell=sh disable=SC2154

BRIDGES_OF_ENGINES='^(docker|podman|cni|nomad|lxdbr|incusbr|lxcbr|br-[0-9a-f]+$)'

# user_of_address: print how another program uses the address; print nothing if none does. With our
# address on this host, the kernel refuses a route through a gateway of the same address ("Nexthop
# has invalid gateway"), a neighbour at the other end of a tunnel gets no packets any more, and
# Calico's containers lose their gateway (https://docs.tigera.io/calico/latest/reference/faq).
user_of_address() {
    if has_calico_gateway; then
        echo "it is the gateway of Calico's containers"
        return 0
    fi
    {
        # ip leaves out of its answer what it was asked for, so the word says it.
        ip -4 -o route show table all via "$ADDRESS" | sed 's/^/gateway /'
        ip -4 -o route show table all match "$ADDRESS" | sed 's/^/network /'
    } 2>/dev/null | awk -v address="$ADDRESS" -v containers="$BRIDGES_OF_ENGINES" '
        $2 ~ /^(local|broadcast|multicast|anycast|unreachable|blackhole|prohibit|throw)$/ { next }
        {
            use = $1
            device = ""
            for (i = 3; i < NF && device == ""; i++) if ($i == "dev") device = $(i + 1)
            split($2, prefix, "/")
        }
        # One of several gateways.
        match($0, " via " address " dev [^ ]+") {
            split(substr($0, RSTART, RLENGTH), hop)
            use = "gateway"
            device = hop[4]
        }
        use == "network" && $2 != "default" && device ~ containers {
            print "pool", device, $2
            next
        }
        # A link may have all of 169.254.0.0/16, and OVN-Kubernetes has a half of it.
        use == "network" && ($2 == "default" || (prefix[2] != "" && prefix[2] < 24)) { next }
        { print use, device, $2 }' |
        while read -r use device prefix; do
            case $use in
                gateway) echo "it is the gateway of $device" ;;
                # An engine gives its containers all addresses but that of the bridge itself.
                pool)
                    holders=$(ip -4 -o address show to "$ADDRESS/32" 2>/dev/null) || holders=
                    case " $holders" in
                        *" $device "*) continue ;;
                    esac
                    if [ -n "$holders" ]; then
                        echo "a container on $device may get it ($prefix)"
                    elif is_answered "$device"; then
                        echo "a container on $device has it"
                    fi
                    ;;
                *) is_inside_host "$device" || echo "$device leads to $prefix" ;;
            esac
        done | head -n 1
}

# is_answered DEVICE: somebody has our address there. The packet lets the kernel ask for it; only
# bash sends one without another program.
is_answered() {
    timeout 2 bash -c "echo >/dev/udp/$ADDRESS/9" 2>/dev/null || return 1
    for pause in 0.1 0.3 0.6; do
        sleep "$pause"
        ! ip neighbour show "$ADDRESS" dev "$1" 2>/dev/null | grep -q lladdr || return 0
    done
    return 1
}

# is_inside_host DEVICE: nothing but containers is behind it
is_inside_host() {
    [ "$1" != lo ] && [ ! -e "/sys/class/net/$1/bridge" ] || return 0
    ip -o link show type dummy 2>/dev/null | grep -q "^[0-9]*: $1[:@]"
}

# has_calico_gateway: the kernel answers for Calico's gateway only as long as the address is on no
# interface. With arp_ignore=0, the default, it answers for addresses of other interfaces as well.
has_calico_gateway() {
    for conf in /proc/sys/net/ipv4/conf/cali*; do
        [ -e "$conf" ] || return 1
        case $(cat "$conf/arp_ignore" "${conf%/*}/all/arp_ignore") in
            *[1-9]*) return 0 ;;
        esac
    done 2>/dev/null
    return 1
}
