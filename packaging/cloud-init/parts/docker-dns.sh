# shellcheck shell=sh disable=SC2154
# Gives the containers of a Docker that programs.sh has installed our DNS, if the settings agree.
# The host keeps a marker file of its own while a firewall makes it postpone that.
if [ -e "$new" ] || [ -e /var/lib/consul-docker-host/docker-dns-postponed ]; then
    # In a chroot, Docker's socket is that of the build machine.
    if consul-docker-host docker-dns new && ! export -p | grep -q ' SYSTEMD_OFFLINE='; then
        if [ "$(docker ps -q)" ]; then
            echo "containers get Consul's names after: systemctl restart docker"
        else
            systemctl try-restart docker
        fi
    fi
    rm -f "$new"
fi
