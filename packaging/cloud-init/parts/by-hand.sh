# shellcheck shell=sh
# The start of both install.sh.
. ./common.sh
[ $# = 0 ] || fail "install.sh takes no arguments; settings go into /etc/default/consul-docker-host"
[ "$(id -u)" = 0 ] || fail "install.sh needs root, but runs as $(id -un); run it with sudo sh"
has apt-get || has dnf || has zypper || fail "this system has none of apt, dnf and zypper"
# apt reads these variables only in lower case.
for name in http_proxy https_proxy no_proxy; do
    if value=$(printenv $name || printenv "$(echo $name | tr '[:lower:]' '[:upper:]')"); then
        export "$name=$value"
    fi
done
. ./chroot.sh
