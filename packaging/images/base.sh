#!/bin/sh
# Runs in the root of an image before our packages are installed: settings that every image needs.
set -eu
systemctl --quiet enable systemd-networkd.service systemd-resolved.service
# No account has a password, because cloud-init's user logs in by key.
passwd --quiet --lock root
