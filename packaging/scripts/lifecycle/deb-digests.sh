#!/bin/sh
# Part of preinst and prerm: see save-own-files.sh.
# shellcheck disable=SC2154 # each script sets it

# list_conffiles PACKAGE: print "MD5 PATH" for each
list_conffiles() {
    dpkg-query --show --showformat '${Conffiles}\n' "$1" 2>/dev/null |
        sed -nE 's/^ (.*) ([0-9a-f]{32})( obsolete)?$/\2 \1/p'
}

# packaged_digests: a conffile names the package, because it outlasts a removal
packaged_digests() {
    if [ -n "${read_digests:-}" ]; then
        printf '%s\n' "$read_digests"
        return 0
    fi
    owner=$(dpkg-query --search /etc/consul-docker-host/container.env 2>/dev/null) || return 0
    list_conffiles "${owner%%:*}"
    dpkg-query --control-show "${owner%%:*}" md5sums 2>/dev/null | sed 's|  | /|'
    cut -d ' ' -f 2- "$root/var/lib/consul-docker-host/overlay.removed" 2>/dev/null || :
}
