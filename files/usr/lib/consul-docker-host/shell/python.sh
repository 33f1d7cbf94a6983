# Functions to run the Python program from shell scripts.
# shellcheck shell=sh disable=SC2154

# program ARGUMENT...: run it with a time limit, because a start of Consul waits for it; a caller
# that may wait longer sets $limit (s)
program() {
    command -v python3 >/dev/null 2>&1 || return 127
    timeout -k 5 "${limit:-30}" \
        python3 -ISB "${CONSUL_DOCKER_HOST_ROOT:-}/usr/lib/consul-docker-host" "$@"
}

# attempt ARGUMENT...: run it, and set $result to 0, or to 1 after a failure that it has reported
# (REPORTED in system/changes.py). If Python is broken, print why, with $consequence if that is
# set, and return 1: the caller falls back.
# shellcheck disable=SC2034
attempt() {
    result=0
    program "$@" || result=$?
    case $result in
        0) return 0 ;;
        10) result=1 && return 0 ;;
        124 | 137) reason="python3 timed out after ${limit:-30} s" ;;
        *) reason=$(python_fault) || reason="the program exited with $result" ;;
    esac
    printf 'consul-docker-host: %s\n' "$reason${consequence:+; $consequence}" >&2
    return 1
}

# load_config: override the built-in values by this host's own, which only Python parses. The copy
# that `apply` has saved is used while it is current, or if Python is broken.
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

# python_fault: print why Python does not run, and the remedy; exit with 1 if it runs
python_fault() (
    install='apt-get install' reinstall='apt-get install --reinstall'
    command -v apt-get >/dev/null 2>&1 || install='dnf install' reinstall='dnf reinstall'
    if ! command -v python3 >/dev/null 2>&1; then
        printf '%s\n' "python3 is missing: $install python3"
        exit
    fi

    code=0
    probe='import sys; sys.exit(9 * (sys.version_info < (3, 9)))'
    timeout -k 1 10 python3 -ISB -c "$probe" >/dev/null 2>&1 || code=$?
    case $code in
        0) exit 1 ;;
        9) printf '%s\n' 'python3 is older than 3.9: upgrade it' ;;
        *) printf '%s\n' "python3 does not work (exit code $code): $reinstall python3" ;;
    esac
)
