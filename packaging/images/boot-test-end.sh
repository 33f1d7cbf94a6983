#!/bin/sh
# boot-test-end.sh first|later DOMAIN: tests the applications, if there are any, and then boots
# again or ends the boot test. DOMAIN is empty if no registrar runs.
set -u
HERE=/var/lib/proof
export CONSUL_DOCKER_HOST_PATIENCE=10
[ "$1" = first ] || exec >/dev/virtio-ports/proof 2>&1

if [ -e $HERE/rounds.json ] && python3 -IB $HERE/boot_test_applications.py "$@"; then
    cat >/etc/systemd/system/proof-later.service <<END
[Unit]
After=docker.service

[Service]
ExecStart=/bin/sh $HERE/boot-test-end.sh later "$2"

[Install]
WantedBy=multi-user.target
END
    systemctl --quiet --no-reload enable proof-later.service
    exec systemctl reboot
fi
echo 'proof: end'
sync
systemctl poweroff
