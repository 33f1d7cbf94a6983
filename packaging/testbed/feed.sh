#!/bin/sh
# Runs the command in the arguments, and prints its output and then its exit code. Its input arrives
# in chunks, each after a line with its length, because a TLS connection cannot be half closed.
unpack='
import sys
while length := int(sys.stdin.buffer.readline()):
    sys.stdout.buffer.write(sys.stdin.buffer.read(length))
'
# The sender reads nothing until it has sent everything, even if the command has ended early.
result=$(python3 -c "$unpack" | {
    "$@" 2>&1
    printf '\n%s' $?
    cat >/dev/null
})
printf %s "$result"
