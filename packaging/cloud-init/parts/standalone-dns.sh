# shellcheck shell=sh disable=SC2154
# Before Docker is installed on a standalone host: its containers get the DNS server $dns.
has docker || [ -e /etc/docker/daemon.json ] || {
    mkdir -p /etc/docker
    echo "{\"dns\": [\"$dns\"]}" >/etc/docker/daemon.json
}
