# shellcheck shell=sh
# The start of every installer.
set -eu
export LC_ALL=C PATH="$PATH:/usr/local/bin:/snap/bin"
umask 022
tmp=$(mktemp -d)
trap 'rm -r "$tmp"' EXIT

fail() {
    echo "consul-docker-host: $*" >&2
    exit 1
}

has() { command -v "$1" >/dev/null; }

report() {
    cat "$tmp/log" >&2
    . ./report-proxy.sh
}

# Runs a package manager, again for ten minutes while another one has the lock. apt's own
# DPkg::Lock::Timeout does not cover `apt-get update`, and dnf 5 has no such option. A second dnf
# also deletes the packages that this one has downloaded. dpkg says that a lock "is locked" or "was
# locked", by its version, and zypper that the system "is locked".
retry() {
    n=0 busy='(get|obtain).* lock|(s|already) locked|lock on .*temporarily|Errno 2].*/cache/dnf/'
    until "$@" 2>"$tmp/log"; do
        report
        grep -Eq "$busy" "$tmp/log" || fail "$1 failed"
        [ $((n += 1)) -lt 120 ] || fail "$1 stays locked"
        sleep 5
    done
    report
}
