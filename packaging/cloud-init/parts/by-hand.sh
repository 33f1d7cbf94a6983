# shellcheck shell=sh
# The start of both install.sh.
. ./common.sh
[ $# = 0 ] || fail "install.sh takes no arguments; settings go into /etc/default/consul-docker-host"
[ "$(id -u)" = 0 ] || fail "install.sh needs root, but runs as $(id -un); run it with sudo sh"
has apt-get || has dnf || has zypper || fail "this system has none of apt, dnf and zypper"
. ./chroot.sh
