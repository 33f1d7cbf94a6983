# shellcheck shell=sh disable=SC2154,SC2034
# Installs and pins one of the versions of the archive at $url, whatever was pinned before.
# Debian 11 and Ubuntu 22.04 have an old consul of their own.
offered=$(apt-cache madison consul | grep -F " $url " | awk '{print $3}')
choose "$url"
add "consul=$version"
