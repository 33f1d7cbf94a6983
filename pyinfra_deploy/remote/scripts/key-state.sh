#!/bin/sh
# key-state.sh DEB_URL RPM_URL KEYS [verify]: prints "outdated FILE" if key-renew.sh would replace
# that key of Consul's repository, or "fault TEXT" and "remedy TEXT" if the host cannot verify the
# repository. Without "verify", a source that has a pinned key is taken to work.
# shellcheck disable=SC1091,SC2034,SC2154 # the parts read and set these variables
CONSUL_DEB_URL=$1 CONSUL_RPM_URL=$2 CONSUL_KEYS=$3 verify=${4:-}
# A failure, as with a full disk, must not keep the host from answering the other questions.
(
    . ./parts/common.sh
    . ./parts/family.sh
    . ./parts/key.sh
    . ./parts/source.sh
    . ./parts/signature.sh
    if is_outdated; then
        echo "outdated $keyring"
    elif [ "$listed" ] && { [ "$verify" ] || ! has_pinned_key; } && is_unverified; then
        printf 'fault %s\nremedy %s\n' "$fault" "$remedy"
    fi
) </dev/null 2>/dev/null
exit 0
