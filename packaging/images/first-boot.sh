#!/bin/sh
# first-boot.sh KIB: runs at the first boot of an image under test, as the only server of its
# cluster. The boot test waits until cloud-init is finished, so cloud-init must not wait for it.
consul-docker-host set ROLE=server BOOTSTRAP_EXPECT=1 JOIN_TOKEN_FILE= JOIN_TOKEN_COMMAND= \
    BACKUP_DIR=
systemd-run --no-block --unit=proof --setenv=GROWN_KIB="$1" sh /run/boot-test.sh
