# Functions for the saved copy of Consul's and dnsmasq's files. Both start from it if Python is
# broken, and at a quick boot: one that finds the checksums of the last shutdown (next_boot.py).
# shellcheck shell=sh disable=SC2154

SAVED=$STATE/rendered
QUICK_BOOT=$STATE/quick-boot

# copy_back NAME...: put the saved files that /run lacks there
copy_back() {
    [ -d "$RUN" ] || mkdir -p "$RUN"
    for name; do
        shift
        [ -e "$RUN/$name" ] || [ ! -e "$SAVED/$name" ] || set -- "$@" "$SAVED/$name"
    done
    [ $# = 0 ] || cp -R --preserve=mode,ownership "$@" "$RUN/"
}

# describe_files FILE...: print the checksum of the inputs. Files that a boot may write again count
# by their content, without our line and the search domains of a lease.
describe_files() {
    {
        stat -L -c '%n %i %s %.9Z' -- "$@" || :
        [ -z "$upstreams" ] || [ -e "$upstreams" ] || say missing
        [ ! -L "$ROOT/etc/resolv.conf" ] || readlink "$ROOT/etc/resolv.conf"
        sed '/^nameserver .* # consul-docker-host/d; /^search /d; s/^# consul-docker-host: //' \
            "$ROOT/etc/resolv.conf" "$ROOT/etc/hosts" "$ROOT/etc/machine-id" \
            "$ROOT/proc/sys/kernel/hostname" "$ROOT/proc/sys/net/ipv4/ip_local_port_range" || :
    } 2>/dev/null | cksum
}

# describe_uplink: print the checksum of what Consul's address and identity depend on
describe_uplink() {
    {
        read -r card <"$ROOT/sys/class/net/$uplink/address" && say "$card"
        # The other end of a veth pair has another number at each boot.
        printf '%s\n' 'route show default' "address show dev $uplink" \
            "address show up to $address" | ip -4 -br -batch - | sed 's/@[^ ]* */ /'
    } 2>/dev/null | cksum
}

# is_quick_boot [TEST]: the host boots with the files of its last shutdown, and the test passes
is_quick_boot() (
    condition=${1:-true}
    # shellcheck source=/dev/null
    [ ! -e "$RUN/booted" ] && [ -s "$QUICK_BOOT" ] && . "$QUICK_BOOT" &&
        [ "$(describe_files "$@")" = "${files_sum:-}" ] && "$condition"
)
