#!/bin/sh
# programs-found.sh: prints "asked", and then each of these words that applies to the host.
#   engine       it has Docker or Podman
#   docker       it has the command of that name
#   consul       it has Consul
#   new-docker   we have installed its Docker, and have not yet set the containers' DNS
. ./presence.sh

echo asked
! has_engine || echo engine
! is_program docker || echo docker
! has_consul || echo consul
[ ! -e $new ] || echo new-docker
