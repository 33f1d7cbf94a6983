# Functions that tell a running host from an image under construction. A chroot may have the /run,
# /proc and /sys of its build machine, and always has its network. The maintainer scripts include
# this file, and host_program/system/chroot.py decides the same.
# shellcheck shell=sh

# is_chroot: like systemd, compare our root with that of the first process, and take a missing /proc
# for a chroot. With processes of its own, a chroot has systemd's /run, but no systemd.
# shellcheck disable=SC3013 # every shell of the supported systems has -ef
is_chroot() {
    [ -z "${CONSUL_DOCKER_HOST_ROOT:-}" ] || return 1
    [ -e /proc/self ] || return 0
    [ ! -e /proc/1/root ] || [ /proc/1/root -ef / ] || return 0
    [ -d /run/systemd/system ] && { read -r first_process </proc/1/comm; } 2>/dev/null &&
        [ "$first_process" != systemd ]
}

# shellcheck disable=SC2317,SC2329 # not every script calls it
is_running_system() { [ -z "${DPKG_ROOT:-}" ] && [ -d /run/systemd/system ] && ! is_chroot; }

# systemctl does not recognise every chroot by itself.
! is_chroot || export SYSTEMD_OFFLINE=1
