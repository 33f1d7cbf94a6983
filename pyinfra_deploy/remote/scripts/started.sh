#!/bin/sh
# started.sh: prints the state of Consul's unit, and an ID that changes with each of its starts.
systemctl show --property=ActiveState,InvocationID consul.service 2>/dev/null || :
