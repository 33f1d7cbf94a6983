# shellcheck shell=sh disable=SC2154,SC2145
# Downloads with curl, through the proxy of the environment or else that of the package manager.

# proxy_for URL: prints the proxy that curl is to use if it finds none for the URL's scheme. curl
# reads ALL_PROXY last, and still obeys no_proxy. apt uses http_proxy for https too.
proxy_for() (
    set +eu
    printf '%s\n' "$ALL_PROXY" "$(configured "$1")" "$http_proxy" "$HTTP_PROXY" |
        sed '/./!d;s/^DIRECT$//;q'
)

# The URL and the options may have secrets, so curl reads them from a pipe.
fetch() {
    printf '%s\n' "url=$@" |
        curl -vgfsSL -m 60 --connect-timeout 20 --retry 5 -o "$tmp/in" -K - 2>&1
}

# get URL OPTION=VALUE...: writes the document to $tmp/in. A package manager's proxy may be a cache
# that serves only the distribution, so after a failure the URL is tried once without it.
get() {
    proxy=$(proxy_for "$1")
    log=$(export ALL_PROXY="$proxy" && fetch "$@") && return
    [ "$proxy" ] && fetch "$@" retry=0 >/dev/null
}

# Prints the proxy and the error of the last `get`. curl quotes a proxy with its password, and
# some versions leave out the status with which a proxy refuses a login.
reason() {
    printf %s "$log" | sed "s/'.*@/'/" | awk -v p=none '/Uses proxy/&&$6!~/^[nN]/{p=$NF}
        /^< HTTP.* 40[17]/{s=", "$3} /^curl:/{e=$0} END{print "(proxy: "p s"): "e}'
}
