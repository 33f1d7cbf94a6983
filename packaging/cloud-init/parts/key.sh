# shellcheck shell=sh disable=SC2154,SC2086
# trust URL FINGERPRINTS FILE OPTIONS: writes those keys of URL/gpg and of FILE that are pinned.
# gpg also exports a foreign key that has a pinned one as its subkey, so the export is checked.
trust() {
    get "$1/gpg" || fail "cannot download $1/gpg $(reason)"
    g="gpg -q --batch --no-autostart --homedir $(mktemp -dp "$tmp")"
    $g --import "$tmp/in" "$3" 2>/dev/null || :
    $g $4 --export $2 >"$tmp/key"
    $g --with-colons --show-keys "$tmp/key" | awk -F: -v ok="$2" '/^pub/{p=1}
        p&&/^fpr/{p=0;n++;if(!index(ok,$10))bad=1} END{exit bad||!n}' ||
        fail "$1/gpg is not the key $2; see cloud_init.consul_key_fingerprint"
    install -Dm644 "$tmp/key" "$3"
}
