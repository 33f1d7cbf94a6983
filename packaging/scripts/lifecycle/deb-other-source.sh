#!/bin/sh
# Part of the keyring package's preinst.

# has_other_source: a file lists the repository without our key. The builder sets the pattern.
has_other_source() {
    list=${DPKG_ROOT:-}/etc/apt/sources.list
    grep -Els "$SOURCE_PATTERN" "$list" "$list".d/*.list "$list".d/*.sources |
        xargs -rd '\n' grep -LF /usr/share/keyrings/consul-docker-host-archive-keyring.asc |
        grep -q .
}
