# shellcheck shell=sh disable=SC3013
# Keeps install.sh from changing the build machine of a chroot; the test is that of the package's
# shell/chroot.sh. Later parts look at the variable, with which systemctl only changes files.
if [ ! -e /proc/self ] || { [ -e /proc/1/root ] && ! [ /proc/1/root -ef / ]; } ||
    { [ -d /run/systemd/system ] && grep -qsvx systemd /proc/1/comm; }; then
    export SYSTEMD_OFFLINE=1
    # shellcheck disable=SC2317,SC2329 # programs-rpm.sh calls it
    modprobe() { command modprobe --dry-run "$@"; }
fi
