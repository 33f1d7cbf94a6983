#!/bin/sh
# installed.sh MANAGER PACKAGE: prints the host's package family, and the package's version if it is
# installed. "zypper" follows the family if the host has it in place of dnf.
# A line "kept PATH" follows for each file of the overlay that has another content on the host.
# If it is not installed and another package has our command, "other NAME VERSION" is printed.
# If dpkg has not finished its installation, "partial VERSION" is printed.
#   MANAGER   deb, rpm, or empty: rpm if rpm installed the host's shell, else deb, because dnf and
#             rpm may be installed on Debian as well
. ./managers.sh

COMMAND=/usr/bin/consul-docker-host
OVERLAY=/usr/share/consul-docker-host/overlay
SYMLINKS=/usr/share/consul-docker-host/symlinks

version_of() {
    if [ "$family" = rpm ]; then
        rpm -q --queryformat '%{VERSION}-%{RELEASE}\n' "$1" 2>/dev/null | grep '^[0-9]'
    else
        # shellcheck disable=SC2016 # dpkg-query's own variables
        dpkg-query -W -f '${db:Status-Status} ${Version}\n' "$1" 2>/dev/null |
            sed -n 's/^installed //p' | grep .
    fi
}

print_partial() {
    # shellcheck disable=SC2016 # dpkg-query's own variables
    dpkg-query -W -f '${db:Status-Status} ${Version}\n' "$1" 2>/dev/null |
        sed -En 's/^(half-[a-z]+|unpacked|triggers-[a-z]+) (.+)/partial \2/p' | grep .
}

print_kept_at_symlinks() {
    while IFS=$(printf '\t') read -r kind file target; do
        [ "$kind" != keep ] || [ "$(readlink "$file")" = "$target" ] || echo "kept $file"
    done <$SYMLINKS
}

case $1 in
    deb) family=deb ;;
    rpm) family=rpm ;;
    *)
        family=deb
        ! rpm -q --whatprovides /bin/sh >/dev/null 2>&1 || family=rpm
        ;;
esac
if [ "$family" = rpm ] && is_zypper; then
    echo rpm zypper
else
    echo "$family"
fi
if version_of "$2"; then
    [ "$2" = consul ] || [ ! -e $OVERLAY ] || sed -n 's/^keep \([^ ]*\)/\1 /p' $OVERLAY |
        LC_ALL=C timeout 20 sha256sum --check --quiet 2>/dev/null |
        sed -n 's/^\(.*\): FAILED.*/kept \1/p'
    [ "$2" = consul ] || [ ! -e $SYMLINKS ] || print_kept_at_symlinks
    exit 0
elif [ "$family" = deb ] && print_partial "$2"; then
    exit 0
elif [ ! -e $COMMAND ]; then
    exit 0
elif [ "$family" = rpm ]; then
    other=$(rpm -qf --queryformat '%{NAME}\n' $COMMAND 2>/dev/null | head -n 1)
else
    other=$(dpkg-query -S $COMMAND 2>/dev/null | sed -n 's/^\([^ :]*\): .*/\1/p')
fi
if [ -n "$other" ] && version=$(version_of "$other"); then
    echo "other $other $version"
fi
