#!/bin/sh
# Part of postrm and postun: a removal would leave the units running that the overlay has enabled.
# shellcheck disable=SC2154 # each script sets it

# stop_disabled_units: the builder sets the symlinks in the directories NAME.target.wants
stop_disabled_units() {
    is_running_system || return 0
    needed_by=WantedBy,RequiredBy,BoundBy,UpheldBy,TriggeredBy
    for link in $ENABLING; do
        [ ! -L "$link" ] || continue
        systemctl daemon-reload || continue
        users=$(systemctl show --value --property=$needed_by "${link##*/}") || continue
        [ -n "$users" ] || systemctl stop "${link##*/}" 2>/dev/null || :
    done
}
