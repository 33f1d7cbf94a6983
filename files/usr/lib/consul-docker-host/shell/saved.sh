# Functions for a boot without Python. A shutdown saves what Consul and dnsmasq would start with
# (host_program/next_boot.py), and checksums of all that this depends on. A boot that finds the same
# checksums copies the files back. Needs base.sh.
# shellcheck shell=sh disable=SC2120,SC2153,SC2154

BOOT=$STATE/boot

# describe_files: print the checksum of the inputs. Files that a boot may write again count by their
# content, without our line and the search domains of a lease.
describe_files() (
    # shellcheck source=/dev/null
    . "$BOOT/inputs"
    {
        stat -L -c '%n %i %s %.9Z' -- "$@" || :
        [ -z "$upstreams" ] || [ -e "$upstreams" ] || say missing
        [ ! -L "$ROOT/etc/resolv.conf" ] || readlink "$ROOT/etc/resolv.conf"
        sed '/^nameserver .* # consul-docker-host/d; /^search /d; s/^# consul-docker-host: //' \
            "$ROOT/etc/resolv.conf" "$ROOT/etc/hosts" "$ROOT/etc/machine-id" \
            "$ROOT/proc/sys/kernel/hostname" "$ROOT/proc/sys/net/ipv4/ip_local_port_range" || :
    } 2>/dev/null | cksum
)

# describe_uplink: print the checksum of what Consul's address and identity depend on
describe_uplink() (
    # shellcheck source=/dev/null
    . "$BOOT/inputs"
    {
        read -r card <"$ROOT/sys/class/net/$uplink/address" && say "$card"
        # The other end of a veth pair has another number at each boot.
        ip -4 -br -batch - <<END | sed 's/@[^ ]* */ /'
route show default
address show dev $uplink
address show up to $address
END
    } 2>/dev/null | cksum
)

# list_interfaces: set $interfaces to the host's interfaces and bridge ports, without containers'
list_interfaces() {
    interfaces=
    for path in "$ROOT"/sys/class/net/* "$ROOT"/sys/class/net/*/brif/*; do
        case ${path##*/} in
            veth* | '*') ;;
            *) interfaces="$interfaces ${path#*/net/}" ;;
        esac
    done
}

# is_as_saved PART: the host boots, and its files or its uplink are as at the last shutdown
is_as_saved() {
    [ ! -e "$RUN/booted" ] && [ -s "$BOOT/$1" ] && read -r checksum <"$BOOT/$1" &&
        [ "$("describe_$1")" = "$checksum" ]
}

# has_known_interfaces: the host had all of them at the last shutdown
has_known_interfaces() {
    read -r known <"$BOOT/interfaces" || return 1
    list_interfaces
    for name in $interfaces; do
        case " $known " in
            *" $name "*) ;;
            *) return 1 ;;
        esac
    done
}

# has_stored_services: Consul would announce services of the last boot
has_stored_services() (
    # shellcheck source=/dev/null
    . "$BOOT/inputs"
    set -- "$data"/services/*
    [ -e "$1" ]
)

# copy_back SERVICE: put its small files below /run; the time of each is that of the start
copy_back() {
    [ -d "$RUN" ] || mkdir -p "$RUN"
    cp "$BOOT/$1"/* "$RUN/"
}
