#!/bin/sh
# unset.sh PATH NAME...: prints each of the variables that the env file does not set.
file=${CONSUL_DOCKER_HOST_ROOT:-}$1
shift
start="^($(printf '\357\273\277'))?[[:blank:]]*(export[[:blank:]]+)?"
for name; do
    LC_ALL=C grep -Eqs "${start}${name}[[:blank:]]*[=:]" "$file" || echo "$name"
done
