#!/bin/sh
# token.sh OPTION...: prints a new join token; nothing if this host cannot make one.
consul-docker-host token "$@" 2>/dev/null || :
