#!/bin/sh
# outcome.sh ARGUMENT...: runs the host's command, and prints its output and then its exit code.
consul-docker-host "$@" 2>&1
echo "$?"
