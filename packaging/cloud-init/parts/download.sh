# shellcheck shell=sh disable=SC2154,SC2034
# `download` writes the package at PACKAGE_URL to $package, and sets $from to its URL without the
# signature.
name=$RPM sum=$RPM_SHA256 package=$tmp/package.$format
[ "$format" = rpm ] || name=$DEB sum=$DEB_SHA256
[ "$name" ] || fail "this build has no $format; build both packages"

option() { printf '%s="%s"\n' "$@"; }

download() {
    from='' header=''
    set -f
    for url in $PACKAGE_URL; do
        base=$(echo "$url" | cut -d? -f1)
        case $base in
            *://*/) from=$base$name ;;
            *://*."$format") from=$base ;;
            *) continue ;;
        esac
        url=$from$(echo "$url" | sed 's/^[^?]*//')
        break
    done
    [ "$from" ] || fail "PACKAGE_URL is \"$base\", not a URL that ends with / or .$format"
    has curl || { refresh && add curl ca-certificates; }
    . ./s3.sh
    . ./gs.sh
    get "$url" "$header" retry-connrefused max-time=300 || fail "cannot download $from $(reason)"
    cat "$tmp/in" >"$package"
}
