#!/bin/sh
# managers.sh: functions that call apt, dnf and zypper without questions, and wait while another
# package manager runs.

LOCK_SECONDS=300
ARCHIVE_KEY=/etc/pki/rpm-gpg/RPM-GPG-KEY-consul-docker-host
# What dpkg, apt, dnf 4, dnf 5, zypper and rpm print if another process has one of their locks.
LOCKED='locked by [^ ]+ process|Could not get lock|already locked by|Another transaction is in'
LOCKED="$LOCKED|System management is locked|transaction lock on .*temporarily unavailable"
deadline=
# A message that the script provokes by intent, and that would mislead in a report.
expected=

# name_proxy PROGRAM: names the proxy of a download that has failed in $errors
# shellcheck disable=SC1091
name_proxy() (
    if [ "$1" = apt-get ]; then
        . ./parts/proxy-deb.sh
    else
        . ./parts/proxy-rpm.sh
    fi
    . ./parts/name-proxy.sh
)

# unlocked COMMAND...: repeat the command while it fails at a lock, and end the script after
# LOCK_SECONDS of that. dpkg has no option to wait, and that of apt covers only dpkg's locks.
unlocked() {
    while :; do
        { errors=$(LC_ALL=C "$@" 2>&1 >&3 3>&-); } 3>&1
        code=$?
        if [ $code -eq 0 ] || ! printf '%s\n' "$errors" | grep -qE "$LOCKED"; then
            [ -z "$errors" ] || printf '%s\n' "$errors" | grep -vxF "$expected" >&2 || :
            [ -z "$errors" ] || name_proxy "$1"
            return $code
        fi
        deadline=${deadline:-$(($(date +%s) + LOCK_SECONDS))}
        if [ "$(date +%s)" -ge "$deadline" ]; then
            printf '%s\n' "$errors" | grep -E "$LOCKED" >&2
            echo "could not get lock within $LOCK_SECONDS s: another package manager is running" >&2
            exit $code
        fi
        sleep 2
    done
}

# run_apt ARGUMENT...: an interrupted run of dpkg is completed first, because apt refuses otherwise
run_apt() {
    export DEBIAN_FRONTEND=noninteractive
    unlocked dpkg --configure --pending --force-confdef --force-confold &&
        unlocked apt-get --yes -o Dpkg::Options::=--force-confdef \
            -o Dpkg::Options::=--force-confold "$@"
}

# run_dnf ARGUMENT...: by default dnf 4 waits for a lock without a time limit
run_dnf() { unlocked dnf --assumeyes --setopt=exit_on_lock=True "$@"; }

is_zypper() { ! command -v dnf >/dev/null && command -v zypper >/dev/null; }

# run_zypper ARGUMENT...: 102, 103 and 106 are successes, after which a reboot or a restart is
# advised, or for which another repository was skipped (zypper(8))
run_zypper() {
    unlocked zypper --non-interactive "$@"
    code=$?
    case $code in 102 | 103 | 106) code=0 ;; esac
    return $code
}

# refresh_zypper: zypper's own option for new keys would trust any key that any repository offers
refresh_zypper() {
    [ ! -e $ARCHIVE_KEY ] || unlocked rpm --import $ARCHIVE_KEY
    run_zypper refresh
}
