#!/bin/sh
# The first input of a shell that stays open in a test host. Its own remarks, such as "Killed", are
# no command's output.
exec 3>&1 4>&2 2>/dev/null

# run MARK PROGRAM [ARGUMENT...]: print the mark and the exit code when the program has ended, and
# the mark and "end" on both streams when nothing has its pipes open any more
run() {
    mark=$1
    shift
    {
        {
            (exec "$@" </dev/null 2>&5 3>&- 4>&- 5>&-)
            printf '%s%03d' "$mark" $?
        } | cat >&3
    } 5>&1 | cat >&4
    printf '%send' "$mark"
    printf '%send' "$mark" >&4
}
