#!/bin/sh
# Runs in the build machine: installs Docker, Consul and the package, runs the check, and stops what
# would write files after seal.sh.
set -eu
# Without KVM, the build machine of the source qemu is too slow for the usual timeouts.
export DEBIAN_FRONTEND=noninteractive CONSUL_DOCKER_HOST_PATIENCE=10
settings=/etc/default/consul-docker-host

# Google's Debian image has its own guest agent instead.
has_cloud_init() {
    command -v cloud-init >/dev/null
}

# The exit code of check is 1 both for a warning and while there is no leader yet.
is_healthy() {
    consul-docker-host check --json | python3 -c '
import json, sys
report = json.load(sys.stdin)
joined = [link["state"] for link in report["links"] if link["name"] == "joined"]
sys.exit(not report["ok"] or joined != ["ok"])'
}

if has_cloud_init; then
    cloud-init status --wait >/dev/null || :
fi
install -m 0644 /tmp/bake/apt.conf.d/* /etc/apt/apt.conf.d/
apt-get update --quiet
apt-get install --yes --no-install-recommends unattended-upgrades
if [ -e /tmp/consul.deb ]; then
    apt-get install --yes /tmp/consul.deb
fi
# The build machine must neither join the real cluster nor add to its backups.
systemctl mask --runtime consul-docker-host-join.service consul-docker-host-backup.timer
sh /tmp/bake/install.sh

# The machine is its own cluster's only server while the check runs.
cp "$settings" /tmp/settings
(umask 077 && head -c 32 /dev/urandom | base64 >/run/bake.key)
consul-docker-host set ROLE=server BOOTSTRAP_EXPECT=1 RETRY_JOIN= JOIN_TOKEN_FILE= \
    JOIN_TOKEN_COMMAND= BACKUP_DIR= GOSSIP_KEY_FILE=/run/bake.key
end=$(($(date +%s) + 600))
until is_healthy; do
    if [ "$(date +%s)" -ge "$end" ]; then
        consul-docker-host check || :
        echo 'the build machine is not healthy' >&2
        exit 1
    fi
    sleep 3
done
# At a shutdown, the target's units would save this machine's state for its next boot.
systemctl stop consul-docker-host.target
systemctl stop consul.service docker.service docker.socket
# It would save a seed at the shutdown, and all machines would start with that one.
systemctl stop systemd-random-seed.service
# The journal's directory has the machine's ID, and would get the messages of the shutdown.
journalctl --relinquish-var
rm -rf /var/log/journal/*
cat /tmp/settings >"$settings"

# Packer may have logged in as root. cloud-init writes this file again on each new machine.
rm -f /root/.ssh/authorized_keys
if id packer >/dev/null 2>&1; then
    passwd --delete --lock packer
fi
# Azure's agent keeps the keys and the name of the build machine.
if command -v waagent >/dev/null 2>&1; then
    waagent -force -deprovision
fi
if has_cloud_init; then
    cloud-init clean --logs
    # They match the build machine's interface by its hardware address.
    rm -f /etc/netplan/50-cloud-init.yaml /etc/systemd/network/10-cloud-init-*.network
fi
