#!/bin/sh
# tied.sh DESCRIPTOR DIRECTORY COMMAND...: runs the command for no longer than the deploy lives.
# DESCRIPTOR is a pipe that only the deploy keeps open for writing. When it closes, as it does after
# a kill, this removes the directory and ends the process group, which includes a ProxyCommand.
{
    read -r _ <"/dev/fd/$1"
    rm -rf "$2"
    kill 0
} >/dev/null 2>&1 &
shift 2
exec "$@"
