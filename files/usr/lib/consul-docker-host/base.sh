# shellcheck shell=sh # Deploys of earlier releases read it by this name.
. "${CONSUL_DOCKER_HOST_ROOT:-}/usr/lib/consul-docker-host/shell/base.sh"
