# Functions for units: whether they run, and whether their files have changed since their start.
# Needs settings.sh.
# shellcheck shell=sh disable=SC2154

is_systemd() { [ -z "$ROOT" ] && [ -d /run/systemd/system ] && have systemctl; }
is_active() { is_systemd && systemctl --quiet is-active "$1" 2>/dev/null; }

# is_running UNIT: includes a unit whose start never completes, as Consul's own unit before it has
# joined (https://github.com/hashicorp/consul/issues/18097), and a unit between two attempts
is_running() {
    is_systemd || return 1
    case $(systemctl is-active "$1" 2>/dev/null) in
        active | activating | reloading) ;;
        *) return 1 ;;
    esac
}

# fingerprint UNIT: print a checksum of the files that the unit's program reads at its start.
# consul-reload stands for the files that Consul reads again on a reload.
fingerprint() { fingerprinted "$1" 2>/dev/null | cksum; }

fingerprinted() {
    case $1 in
        consul)
            # A file that is missing fails, which ends a script with `set -e` before the next line.
            fingerprinted consul-ours || :
            # Files of a Consul that ran before the package are the administrator's to apply.
            [ -e "$STATE/living-consul" ] ||
                texts "$ROOT"/etc/consul.d/*.json "$ROOT"/etc/consul.d/*.hcl
            ;;
        # What we rendered, without the files that Consul reads again on a reload.
        consul-ours)
            [ "$CONSUL_UNIT" = consul.service ] || say "$CONSUL_IMAGE"
            cat "$RUN"/base.d/[!t]* "$RUN/base.d/tls.json" \
                "$RUN"/consul.d/[!t]* "$RUN/consul.d/tls.json"
            ;;
        consul-reload) cat "$RUN"/base.d/token-* "$RUN"/consul.d/token-* "$RUN"/tls/* ;;
        dnsmasq) texts "$ROOT"/etc/dnsmasq.d/*.conf "$ROOT/etc/dnsmasq.conf" "$RUN/dnsmasq.env" ;;
        registrator)
            say "$REGISTRATOR_FLAGS $REGISTRATOR_OPTIONS $HOST_IP"
            cat "$LIB/registrator"
            if [ "$REGISTRATOR_ENGINE" = native ]; then
                # It reads these files again by itself, but not their names.
                say "$REGISTRATOR_TOKEN_FILE $AGENT_TOKEN_FILE"
                cat "$LIB"/host_program/registrar/*.py "$LIB"/host_program/agent_*.py
                return
            fi
            say "$REGISTRATOR_IMAGE"
            cat "$RUN/registrator.env"
            ;;
    esac
}

# started UNIT: record the fingerprint with which its program starts
started() {
    [ -d "$RUN" ] || mkdir -p "$RUN" || return 1
    record "$1" || return 1
    [ "$1" = consul ] || return 0
    # The note about a restart that is due: see consul/restart.py.
    [ ! -e "$RUN/consul-restart" ] || rm -f "$RUN/consul-restart"
    record consul-ours
    record consul-reload
}

# record UNIT: write its fingerprint. Only root can read it, because secrets could be guessed from a
# checksum; a former version of the package left files that everybody can read.
record() {
    private_file "$1.started" || return 1
    fingerprint "$1" >"$RUN/$1.started"
}

# is_stale UNIT: the files that its program reads have changed since its start
is_stale() { [ "$(fingerprint "$1")" != "$(cat "$RUN/$1.started" 2>/dev/null)" ]; }

# is_valid UNIT: the program accepts its files; if not, print why it is not restarted. A running
# dnsmasq answers until somebody restarts it.
is_valid() (
    [ "$1" = dnsmasq ] && have dnsmasq || exit 0
    line=$(sed -n 's/^CONSUL_DOCKER_HOST_DNSMASQ="\(.*\)"$/\1/p' "$RUN/dnsmasq.env" 2>/dev/null)
    set -f
    # shellcheck disable=SC2086
    ! reason=$(dnsmasq --test $line 2>&1) || exit 0
    reason=$(say "$reason" | sed -n '/./ { s/^dnsmasq: //; p; q; }')
    warn "consul-docker-host: dnsmasq keeps running and is not restarted, because it could not" \
        "start: $reason"
    exit 1
)

# restart_stale UNIT: restart a program whose files have changed; return 1 if it is up to date, or
# would not start. It counts as started before it is, because the next apply would otherwise
# restart it again.
restart_stale() (
    is_stale "$1" || exit 1
    unit=$1.service
    case $1 in
        consul) unit=$CONSUL_UNIT ;;
        registrator) unit=consul-docker-host-registrator.service ;;
    esac
    is_running "$unit" || exit 1
    [ -d "$RUN" ] || mkdir -p "$RUN"
    private_file lock && exec 9>"$RUN/lock" || exit 1
    flock -w 20 9 || :
    is_stale "$1" && is_valid "$1" && started "$1" || exit 1

    # The job is not waited for, because a start of Consul may take long.
    if ! systemctl --no-block try-restart "$unit" 2>/dev/null; then
        rm -f "$RUN/$1.started"
        exit 1
    fi
)

# reload_consul: make Consul read changed tokens and certificates again; return 1 if they are
# unchanged, or if it was never started with them
reload_consul() (
    [ -e "$RUN/consul.started" ] && is_active "$CONSUL_UNIT" || exit 1
    private_file lock && exec 9>"$RUN/lock" || exit 1
    flock -w 20 9 || :
    is_stale consul-reload || exit 1
    systemctl --no-block reload "$CONSUL_UNIT" &&
        record consul-reload
)
