#!/bin/sh
# relations.sh: functions that recognise a routine release, which needs no other package to change.
# They use the variable "family".
# shellcheck disable=SC2016,SC2154 # dpkg's own variables; the including script sets the family

DEB_RELATIONS='${Pre-Depends};${Depends};${Recommends};${Conflicts};${Breaks};${Replaces}'
DEB_RELATIONS=$DEB_RELATIONS'\n${Provides}'
RPM_RELATIONS='[requires %{REQUIRENEVRS}\n][recommends %{RECOMMENDNEVRS}\n]'
RPM_RELATIONS=$RPM_RELATIONS'[conflicts %{CONFLICTNEVRS}\n][obsoletes %{OBSOLETENEVRS}\n]'
RPM_RELATIONS=$RPM_RELATIONS'[provides %{PROVIDENAME}\n]'

# These leave out the package's own version, which is in what it provides and in rpm's config().
deb_relations() { "$1" --showformat="$DEB_RELATIONS" --show "$2" | sed '2s/ ([^)]*)//g'; }
rpm_relations() { rpm -q --queryformat "$RPM_RELATIONS" "$@" | grep -vE ' (config|rpmlib)\('; }

# has_package NAME: the name may have a version, as apt or rpm writes it
has_package() {
    if [ "$family" = rpm ]; then
        rpm -q --quiet "$1"
        return
    fi
    dpkg-query -W -f '${db:Status-Status} ${Package}\n${db:Status-Status} ${Package}=${Version}\n' \
        "${1%%=*}" | grep -qxF "installed $1"
}

# has_same_relations FILE: its package is installed, with the same dependencies and conflicts
has_same_relations() {
    if [ "$family" = rpm ]; then
        name=$(rpm -qp --nosignature --queryformat '%{NAME}' "$1") && has_package "$name" &&
            [ "$(rpm_relations --nosignature -p "$1")" = "$(rpm_relations "$name")" ]
    else
        name=$(dpkg-deb --field "$1" Package) && has_package "$name" &&
            [ "$(deb_relations dpkg-deb "$1")" = "$(deb_relations dpkg-query "$name")" ]
    fi
}

# is_routine [OPTION...] TARGET...: there is a file, each file has the same relations as before, and
# all other targets are installed
is_routine() {
    has_file=false
    for target; do
        case $target in
            -*) ;;
            /*.deb | /*.rpm) has_same_relations "$target" && has_file=true ;;
            *) has_package "$target" ;;
        esac 2>/dev/null || return 1
    done
    $has_file
}
