# shellcheck shell=sh disable=SC2154,SC2015
# Replaces the key of Consul's repository if we have written it, and the settings pin another one.
# It precedes the first `refresh`, which may fail with the former key.
. ./key.sh
. ./source.sh
. ./signature.sh
if is_outdated; then
    tools='curl gpg'
    [ "$format" = deb ] || tools=gnupg2
    # shellcheck disable=SC2086
    has curl && has gpg || { (refresh) || : && add $tools; }
    [ ! -e "$keyring" ] || cat "$keyring" >"$tmp/former"
    trust "$url" "$keys" "$keyring" "$armor"
    if is_unverified; then
        [ ! -e "$tmp/former" ] || cat "$tmp/former" >"$keyring"
        fail "$keyring is kept, because with the key $keys $fault
  $remedy"
    fi
    echo "consul-docker-host: $keyring has the pinned key of Consul's repository"
elif is_unverified; then
    printf 'consul-docker-host: %s\n  %s\n' "$fault" "$remedy" >&2
    # apt would take Consul from its old lists, which lack the newer releases.
    has consul || [ "$format" = rpm ] || exit 1
fi
