# shellcheck shell=sh
# `configured URL` prints the proxy that apt's settings name for a URL, or DIRECT. Of the keys
# below the last one with a value counts, and apt-helper runs the script of Proxy-Auto-Detect.
configured() {
    site=$(echo "$1" | sed -E 's|//([^/]*@)?([^/:?]*).*|//\2|') at=''
    scheme=$(echo "$site" | cut -d: -f1) host=$(echo "$site" | cut -d/ -f3)
    for key in http::Proxy "$scheme::Proxy" "http::Proxy::$host" "$scheme::Proxy::$host"; do
        eval "$(apt-config shell at "Acquire::$key" | grep -v "=''$")"
    done
    at=$(/usr/lib/apt/apt-helper auto-detect-proxy "$site/" 2>/dev/null |
        sed -n "s/^Using proxy '\(..*\)' for .*/\1/p" | grep . || printf %s "$at")
    . ./proxy-login.sh
    # apt accepts these characters in a password, and curl or Docker does not.
    # To apt, a word that is no URL, such as "false", means no proxy.
    printf %s "$at" |
        sed '/:/!s/.*/DIRECT/;:a;s/@\(.*@\)/%40\1/;ta;s/#/%23/g;s/?/%3F/g;s/ /%20/g;s/\^/%5E/g'
}
