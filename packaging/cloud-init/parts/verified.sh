# shellcheck shell=sh disable=SC2154
# Installs $package if it has the SHA-256 of the build.
found=$(sha256sum <"$package" | cut -c 1-64)
[ "$found" = "$sum" ] || fail "$from has SHA-256 $found, not $sum; nothing is installed"
. ./pinning.sh
. ./programs.sh
# apt reads the file as the user _apt.
chmod 755 "$tmp"
add "$package"
consul-docker-host apply
. ./docker-dns.sh
