#!/bin/sh
# missing.sh FAMILY PACKAGE...: prints the packages that are not installed, or not in the version
# that they name.
family=$1
shift

is_installed() {
    if [ "$family" = rpm ]; then
        rpm -q "$1" || rpm -q --whatprovides "$1"
        return
    fi
    # shellcheck disable=SC2016 # dpkg-query's own variable
    [ "$(dpkg-query -W -f '${db:Status-Status}' "$1")" != installed ] || return 0
    # Only apt understands versions and virtual packages.
    plan=$(apt-get --simulate install "$1") && ! printf '%s\n' "$plan" | grep -q '^Inst '
}

for package; do
    is_installed "$package" >/dev/null 2>&1 || printf '%s\n' "$package"
done
