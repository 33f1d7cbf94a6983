# shellcheck shell=sh disable=SC2154,SC2034,SC2086
# Finds the host's source of Consul's repository, and sets these variables:
#   url, keys   the repository, and the fingerprints that the settings pin
#   listed      the file that has the source; empty if the host has none
#   keyring     the file with its key; empty if the source names none
#   ours        "yes" if the source is exactly as programs-deb.sh or programs-rpm.sh writes it
keys=$CONSUL_KEYS ours='' armor=''
if [ "$format" = deb ]; then
    url=$CONSUL_DEB_URL
    line="^[^#]*[[:space:]]$url/*\([[:space:]]\|\$\)" dir=/etc/apt/sources.list
    listed=$(grep -ls "$line" $dir $dir.d/*.list $dir.d/*.sources | sed q)
    case $listed in
        '') entry='' ;;
        *.sources) entry=$(grep -v '^#' "$listed" | awk -v RS= -v url="$url" 'index($0,url)') ;;
        *) entry=$(grep "$line" "$listed") ;;
    esac
    keyring=$(echo "$entry" | sed -n 's|.*signed-by[=:] *\(/[^] ,]*\).*|\1|Ip' | sed q)
    line="deb \[signed-by=/usr/share/keyrings/hashicorp-archive-keyring.gpg] $url [^ ]* main"
    if [ "$listed" = $dir.d/hashicorp.list ] && echo "$entry" | grep -qx "$line"; then ours=yes; fi
else
    url=$CONSUL_RPM_URL armor=-a keyring=''
    listed=$(grep -ls "^baseurl *= *$url/" /etc/yum.repos.d/*.repo | sed q)
    [ -z "$listed" ] || keyring=$(sed -n 's|^gpgkey *= *file://\([^ ,]*\)$|\1|p' "$listed" | sed q)
    if [ "$listed $keyring" = '/etc/yum.repos.d/hashicorp.repo /etc/pki/rpm-gpg/hashicorp' ]; then
        ours=yes
    fi
fi

# fingerprints FILE: prints those of the file's primary keys, and nothing on a host without gpg.
fingerprints() {
    gpg -q --batch --no-autostart --homedir "$tmp" --with-colons --show-keys "$1" 2>/dev/null |
        awk -F: '/^pub/{p=1} p&&/^fpr/{p=0;print $10}' | sort -u
}

has_pinned_key() { fingerprints "$keyring" | grep -qxF "$(printf '%s\n' $keys)"; }

# Succeeds if the key file is ours, and `trust` would give it other keys. The repository is asked
# only if the file has some of the pinned keys, because it need not serve the others.
is_outdated() {
    [ "$ours" ] || return 1
    had=$(fingerprints "$keyring") pinned=$(printf '%s\n' $keys | sort -u)
    [ "$had" != "$pinned" ] || return 1
    ! echo "$had" | grep -qvxF "$pinned" || return 0
    cat "$keyring" >"$tmp/tried"
    (
        # shellcheck disable=SC2317,SC2329 # `trust` calls it
        curl() { command curl "$@" --retry 0 -m 10; }
        trust "$url" "$keys" "$tmp/tried" "$armor"
    ) 2>/dev/null && [ "$(fingerprints "$tmp/tried")" != "$had" ]
}
