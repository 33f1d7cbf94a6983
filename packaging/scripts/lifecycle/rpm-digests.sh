#!/bin/sh
# Part of pre and preun: see save-own-files.sh.

packaged_digests() {
    rpm --query --dump --file /usr/bin/consul-docker-host 2>/dev/null |
        sed -nE 's/^(.*) [0-9]+ [0-9]+ ([0-9a-f]{64}) .*/\2 \1/p'
}
