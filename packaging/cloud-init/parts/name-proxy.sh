# shellcheck shell=sh disable=SC2154
# Names the proxy of the first download that has failed in $errors, the messages of apt or dnf.
# Both prefer their own setting to the environment.
printf '%s\n' "$errors" |
    sed -En 's,.*(Failed to fetch|(Curl error|Status code).* for) (https?://)([^/ ]*@)?,\3,p' |
    sed 's,\(//[^/ ]*\).*,\1,;q' | while read -r site; do
    set +eu
    at=$(configured "$site")
    case $site in https:*) [ "$at" ] || at=$https_proxy ;; esac
    [ "$at" ] || at=$http_proxy
    for name in $(echo "$no_proxy" | tr , ' '); do
        case $site in *"$name" | *"$name":*) at='' ;; esac
    done
    at=$(printf '%s\n' "$at" | sed 's/.*@//;s/^DIRECT$//;s/^$/none/')
    echo "consul-docker-host: a download from $site has failed (proxy: $at)" >&2
done
