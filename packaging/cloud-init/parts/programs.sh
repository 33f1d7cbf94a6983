# shellcheck shell=sh disable=SC2034,SC2154,SC2015
# Installs Docker and Consul where they are missing, on a host of either family.
. ./key.sh
keys=$CONSUL_KEYS
# A file, so that a run which is repeated after a failure still knows it.
new=/run/consul-docker-host.new-docker
! export -p | grep -q ' SYSTEMD_OFFLINE=' || new=/var/lib/consul-docker-host.new-docker
has docker || : >$new
if [ "$format" = deb ]; then
    url=$CONSUL_DEB_URL
    . ./programs-deb.sh
else
    url=$CONSUL_RPM_URL
    has docker && has consul || has dnf || fail "no dnf: install Docker and Consul first"
    . ./programs-rpm.sh
fi
. ./compose.sh
