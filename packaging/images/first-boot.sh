#!/bin/sh
# first-boot.sh KIB [APPLICATIONS [UNIT...]]: runs at the first boot of an image under test, as the
# only server of its cluster; the units may fail. The boot test waits until cloud-init is finished,
# so cloud-init must not wait for it.
size=$1 applications=${2:-}
shift $(($# < 2 ? $# : 2))
# The key must outlast the boots with which applications are tested.
(umask 077 && head -c 32 /dev/urandom | base64 >/var/lib/proof/gossip.key)
consul-docker-host set ROLE=server BOOTSTRAP_EXPECT=1 JOIN_TOKEN_FILE= JOIN_TOKEN_COMMAND= \
    GOSSIP_KEY_FILE=/var/lib/proof/gossip.key BACKUP_DIR= \
    ${applications:+"APPLICATIONS=$applications"}
systemd-run --no-block --unit=proof --setenv=GROWN_KIB="$size" --setenv=EXCUSED="$*" \
    sh /run/boot-test.sh
