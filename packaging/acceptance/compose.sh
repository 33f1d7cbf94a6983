#!/bin/sh
# Installs Compose 2 if the distribution has it. Debian 12's docker-compose is version 1.
set -eu
export DEBIAN_FRONTEND=noninteractive
wanted='docker-compose-v2 | docker-compose (>= 2)'
install() {
    apt-get satisfy --yes --no-install-recommends "$wanted"
}
if ! install; then
    apt-get update --error-on=any
    if apt-get satisfy --simulate "$wanted"; then install; fi
fi
