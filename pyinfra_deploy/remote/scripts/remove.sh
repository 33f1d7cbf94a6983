#!/bin/sh
# remove.sh FAMILY ACTION PACKAGE: removes the package and its copies for a rollback, and keeps its
# dependencies.
#   ACTION    remove or purge, which are the same for rpm
. ./managers.sh

if [ "$1" != rpm ]; then
    run_apt "$2" "$3"
elif is_zypper; then
    run_zypper remove --no-clean-deps "$3"
else
    run_dnf --setopt=clean_requirements_on_remove=False remove "$3"
fi && rm -rf /var/lib/consul-docker-host-releases
