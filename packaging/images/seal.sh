#!/bin/sh
# Runs last in the root of an image: removes the files that must differ between hosts, and traces of
# the build machine.
set -eu

refuse() {
    echo "$1, and everybody who gets the image could read it; remove it" >&2
    exit 1
}

JOIN_TOKEN_FILE='' BACKUP_DIR=''
# shellcheck source=/dev/null
[ ! -e /usr/lib/consul-docker-host/defaults ] || . /usr/lib/consul-docker-host/defaults
eval "$(consul-docker-host shell-settings 2>/dev/null)"
# Each machine of the image would be the same member, with the cluster's secrets.
rm -rf /etc/consul-docker-host/cluster /etc/consul-docker-host/cluster.new
rm -rf /var/backups/consul-docker-host
# Another directory may be a mount with the backups of a real cluster.
for file in ${BACKUP_DIR:+"$BACKUP_DIR"/*.tar.gz}; do
    [ ! -e "$file" ] || refuse "$file is a backup"
done
rm -rf /var/tmp/bake /tmp/* /tmp/.[!.]* /var/lib/cloud/* /var/lib/consul/* /opt/consul/*
rm -f /etc/ssh/ssh_host_* /etc/hostname /var/lib/dbus/machine-id \
    /var/lib/systemd/random-seed /var/lib/systemd/credential.secret
rm -rf /var/cache/apt/* /var/lib/apt/lists/* /var/cache/ldconfig/aux-cache \
    /var/cache/debconf/*-old /var/lib/dpkg/*-old
# This copy of the last rendering contains secrets and certificates.
rm -rf /var/lib/consul-docker-host/rendered
# What a boot falls back to is true of the build machine alone.
rm -f /var/lib/consul-docker-host/consul.address /var/lib/consul-docker-host/settings.env \
    /var/lib/consul-docker-host/guard.nft /var/lib/consul-docker-host/identity.json
rm -f /var/lib/consul-docker-host/quick-boot
# The package in the image may be of an earlier release, which has these.
rm -rf /var/lib/consul-docker-host/dns /var/lib/consul-docker-host/boot
# dnsmasq starts with these arguments if Python is broken at the first boot.
[ ! -d /usr/lib/consul-docker-host/shell ] || consul-docker-host dnsmasq --save || :
# That of the agent in a container, which the test of the build machine has used.
rm -rf /var/lib/consul-docker-host/consul/*
rm -f /etc/passwd- /etc/shadow- /etc/group- /etc/gshadow-
# What people and programs typed, and what they logged in with.
for home in /root /home/*; do
    rm -rf "$home"/.*_history "$home"/.lesshst "$home"/.viminfo "$home"/.wget-hsts "$home"/.netrc
    rm -rf "$home"/.docker "$home"/.aws "$home"/.azure "$home"/.config/gcloud "$home"/.cache
done
rm -f /var/lib/docker/engine-id /etc/docker/key.json
# A machine that was built by logging in, as with Packer, has a user, a key and perhaps a password
# for that. cloud-init writes these files again, for the owner of each new machine.
rm -f /etc/ssh/sshd_config.d/50-cloud-init.conf /etc/sudoers.d/90-cloud-init-users
user=${SUDO_USER:-}
if [ -n "$user" ] && [ "$user" != root ]; then
    rm -f /root/.ssh/authorized_keys "/home/$user/.ssh/authorized_keys" "/etc/sudoers.d/$user"
    passwd --lock "$user" >/dev/null 2>&1 || :
fi
TOKEN='CDH[0-9]+-(client|server)-[A-Za-z0-9_-]{40}'
file=$(grep -rlsE -D skip "$TOKEN" /etc/ /root/ /home/ "$JOIN_TOKEN_FILE" | head -n 1)
[ -z "$file" ] || refuse "$file contains a join token"
: >/etc/machine-id
find /var/log -type f -exec truncate --size=0 {} +
