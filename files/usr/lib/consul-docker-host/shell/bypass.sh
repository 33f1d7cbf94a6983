# Functions that let dnsmasq ask the upstream servers itself while the forwarder cannot run. dnsmasq
# reads the file again after each change, and then clears its cache. Needs base.sh.
# shellcheck shell=sh disable=SC2154

BYPASS=$RUN/bypass.conf
FORWARDER=consul-docker-host-forwarder

# close_bypass: dnsmasq ignores this address, but would complain of a file without any
close_bypass() {
    grep -qsx 'nameserver 0.0.0.0' "$BYPASS" || say 'nameserver 0.0.0.0' >"$BYPASS"
}

open_bypass() {
    [ -e "$BYPASS" ] && [ -e "$RUN/forwarded" ] || return 0
    { read -r source && read -r servers; } <"$RUN/forwarded" || :
    # shellcheck disable=SC2086
    if [ -n "$source" ]; then
        cat "$ROOT$source"
    else
        printf 'nameserver %s\n' $servers
    fi >"$BYPASS"
}

# prepare_bypass: before a start of dnsmasq; a host that has a single server now needs no forwarder
prepare_bypass() {
    read -r arguments <"$RUN/dnsmasq.env" || :
    case $arguments in
        *--server=127.0.0.1#153*)
            # Only a forwarder that has started closes an open bypass.
            [ -e "$BYPASS" ] || close_bypass
            ! is_systemd || is_active $FORWARDER.socket || open_bypass || :
            ;;
        *)
            [ -e "$BYPASS" ] || return 0
            rm -f "$BYPASS"
            ! is_systemd || systemctl --no-block stop $FORWARDER.service || :
            ;;
    esac
}

# follow_forwarder: after its end. Queries wait for a forwarder that was stopped or killed, because
# it starts again at once. A broken Python is tried again after the pause.
follow_forwarder() {
    case ${SERVICE_RESULT:-} in
        success | signal) ;;
        *) open_bypass && sleep 5 ;;
    esac
}
