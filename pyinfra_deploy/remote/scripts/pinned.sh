#!/bin/sh
# pinned.sh FAMILY: prints the version that pin_consul (packaging/cloud-init/parts) has pinned. It
# reads the rule and not its comment, because an administrator may have changed the rule.
if [ "$1" = rpm ]; then
    sed -n 's/^exclude[a-z]*=consul-\[.* consul-\([0-9.]*\)\[0123456789]\*$/\1/p' /etc/dnf/dnf.conf
else
    sed -n 's/^Pin: version \/^\([][0-9.]*\)(.*/\1/p' /etc/apt/preferences.d/consul.pref |
        tr -d '[]'
fi 2>/dev/null || :
