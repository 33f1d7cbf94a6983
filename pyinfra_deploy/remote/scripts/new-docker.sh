#!/bin/sh
# new-docker.sh: gives the containers of a Docker that the deploy has installed our DNS.
# shellcheck disable=SC1091
set -eu
. ./presence.sh
. ./parts/docker-dns.sh
