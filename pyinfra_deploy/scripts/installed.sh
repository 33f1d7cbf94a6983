#!/bin/sh
# installed.sh MANAGER PACKAGE: prints the host's package family, and the package's version if it is
# installed. "zypper" follows the family if the host has it in place of dnf.
#   MANAGER   deb, rpm, or empty: rpm if rpm installed the host's shell, else deb, because dnf and
#             rpm may be installed on Debian as well
. ./managers.sh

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
if [ "$family" = rpm ]; then
    rpm -q --queryformat '%{VERSION}-%{RELEASE}\n' "$2" 2>/dev/null | grep '^[0-9]' || :
else
    # shellcheck disable=SC2016 # dpkg-query's own variables
    dpkg-query -W -f '${db:Status-Status} ${Version}\n' "$2" 2>/dev/null | sed -n 's/^installed //p'
fi
