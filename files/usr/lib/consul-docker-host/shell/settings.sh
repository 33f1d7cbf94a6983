# Gives shell scripts the keys of /etc/default/consul-docker-host, which only Python parses.
# shellcheck shell=sh
. "$LIB/shell/python.sh"

# load_config: override the built-in values by this host's own. The copy that `apply` has saved is
# used while it is current, or if Python is broken.
load_config() {
    config=$ROOT/etc/default/consul-docker-host
    saved=$STATE/settings.env
    [ -e "$config" ] || return 0
    # shellcheck disable=SC3013 # every shell of the supported systems has -nt
    if ! [ "$saved" -nt "$config" ] && assignments=$(program shell-settings 2>/dev/null); then
        eval "$assignments"
    elif [ -r "$saved" ]; then
        # shellcheck source=/dev/null
        . "$saved"
    fi
}
