# Every script of consul-docker-host reads this first: paths, built-in values, and messages.
# CONSUL_DOCKER_HOST_ROOT is a prefix of every path, for tests and for images under construction.
# shellcheck shell=sh disable=SC2034

ROOT=${CONSUL_DOCKER_HOST_ROOT:-}
LIB=$ROOT/usr/lib/consul-docker-host
RUN=$ROOT/run/consul-docker-host
STATE=$ROOT/var/lib/consul-docker-host
NL='
'

LC_ALL=C
export LC_ALL
# apt removes /usr/local from the PATH of maintainer scripts, but a Consul or Docker that was
# installed by hand is there, or a snap in /snap.
[ -n "$ROOT" ] || PATH=$PATH:/usr/local/sbin:/usr/local/bin:/snap/bin
umask 022

# shellcheck source=/dev/null
. "$LIB/defaults"
. "$LIB/shell/chroot.sh"
. "$LIB/shell/python.sh"

# The administrator has an interface of the usual name ("link place").
[ ! -e "$STATE/other-link" ] || read -r INTERFACE <"$STATE/other-link" || :
# Consul counts a link-local address as one of the host's private addresses and does not start with
# two of them, unless a loopback interface has the second one. So a Consul that this package cannot
# give its own address gets ours out of the way ("link place").
LINK=$INTERFACE
[ ! -e "$STATE/on-loopback" ] || INTERFACE=lo

say() { printf '%s\n' "$*"; }
warn() { printf '%s\n' "$*" >&2; }
have() { command -v "$1" >/dev/null 2>&1; }
is_systemd() { [ -z "$ROOT" ] && is_running_system && have systemctl; }
is_active() { is_systemd && systemctl --quiet is-active "$1" 2>/dev/null; }

# run_on_regular_files COMMAND FILE...: skip pipes, devices and files above 16 MB, which others may
# have put there. They may do so after the test as well, so the command has a timeout.
run_on_regular_files() {
    run_command=$1
    shift
    for run_file; do
        shift
        [ ! -f "$run_file" ] || set -- "$@" "$run_file"
    done
    [ $# -gt 0 ] || return 1
    # shellcheck disable=SC2086
    timeout 10 find -L "$@" -maxdepth 0 -type f -size -32769 \
        -exec $run_command {} + 2>/dev/null
}

# is_address_up: the interface is up and has our address, and no other interface has it
is_address_up() {
    # networkd creates the usual interface wherever it runs.
    [ "$INTERFACE" = "$LINK" ] ||
        ! ip -4 -o address show dev "$LINK" 2>/dev/null | grep -qF " $ADDRESS/" || return 1
    case $(ip -4 -o address show dev "$INTERFACE" up 2>/dev/null) in
        *" $ADDRESS/"*) ;;
        *) return 1 ;;
    esac
}

# read_counter NAME: set $count to the number in a file below /run; to 0 if that is 10 s old
read_counter() {
    last=-10 count=0
    [ ! -r "$RUN/$1" ] || read -r last count <"$RUN/$1" || :
    read -r now _ </proc/uptime
    [ $((${now%.*} - last)) -lt 10 ] || count=0
}

# write_counter NAME NUMBER: write it with the uptime, because the clock may be set back
write_counter() {
    read -r now _ </proc/uptime
    mkdir -p "$RUN" && say "${now%.*} $2" >"$RUN/$1"
}

die() {
    warn "consul-docker-host: $*"
    exit 1
}
