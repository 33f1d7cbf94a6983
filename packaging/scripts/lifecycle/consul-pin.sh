#!/bin/sh
# Part of postinst of the deb and posttrans of the rpm: releases up to 0.9.0 have pinned Consul only
# with consul.version. Each script also includes its part of the installers, which has pin_consul.

# our_series deb|rpm: prints the series of the package consul if we have built that package, or if
# the host has its source exactly as our installers write it
our_series() {
    built="Consul, from HashiCorp's official release archive"
    if [ "$1" = deb ]; then
        line='deb \[signed-by=/usr/share/keyrings/hashicorp-archive-keyring.gpg] [^ ]* [^ ]* main'
        # shellcheck disable=SC2016 # dpkg-query's own variables
        found=$(dpkg-query --show --showformat '${Version} ${binary:Summary}' consul) || return 0
        source=/etc/apt/sources.list.d/hashicorp.list
    else
        line=gpgkey=file:///etc/pki/rpm-gpg/hashicorp
        # A query format would look like a macro of rpm's own.
        found=$(LC_ALL=C rpm --query --info consul) || return 0
        found=$(echo "$found" | sed -nE 's/^(Version|Summary) *: //p' | paste -sd' ')
        source=/etc/yum.repos.d/hashicorp.repo
    fi
    [ "${found#* }" = "$built" ] || grep -qx "$line" $source || return 0
    echo "${found%% *}" | cut -d. -f1,2
} 2>/dev/null

# has_consul_pin: one of ours, or a rule of the administrator's
has_consul_pin() {
    grep -rqsE '^(Package:|exclude[a-z]* *=)(.*[ ,])?consul([ ,*]|-[[0-9]|$)' \
        /etc/apt/preferences /etc/apt/preferences.d /etc/dnf/dnf.conf
}

# pin_own_consul deb|rpm: keep a Consul that we have installed within its series
# shellcheck disable=SC2154 # each script sets $root
pin_own_consul() {
    [ -z "$root" ] && ! has_consul_pin || return 0
    series=$(our_series "$1")
    if [ -n "$series" ] && (umask 022 && pin_consul "$series"); then
        echo "consul-docker-host: upgrades of this host now keep Consul at $series"
    fi
}
