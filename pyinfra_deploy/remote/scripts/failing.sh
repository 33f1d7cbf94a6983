#!/bin/sh
# failing.sh: functions that print why an application fails while a script waits for it. The package
# cannot do that itself, because dnf holds back the output of a scriptlet until it has ended.

# watch_applications SINCE: see the host's command "failing", which releases up to 0.6.0 lack
watch_applications() {
    while sleep 4 >/dev/null && [ -d /proc/$$ ]; do
        reasons=$(consul-docker-host failing "$1") || continue
        [ -z "$reasons" ] || printf '\n%s\n' "$reasons"
    done 2>/dev/null &
    watcher=$!
}

stop_watching() { kill "$watcher" 2>/dev/null || :; }
