#!/bin/sh
# shell.sh: the first lines for the shell that reads all commands of one connection from its
# standard input. For each command, the deploy defines the function "job" and calls "run".

# ssh passes on the workstation's locale, but the deploy reads the messages of sudo and apt.
export LC_ALL=C.UTF-8
unset LANGUAGE

# run MARK [SIZE]: runs the job, and then ends both outputs with the mark
run() {
    if [ $# -eq 2 ]; then
        feed "$@"
    else
        (job) </dev/null
    fi
    printf '\n%s %s\n' "$1" $?
    printf '\n%s\n' "$1" >&2
}

# feed MARK SIZE: runs the job with the next SIZE bytes as its input. A shell reads ahead, so they
# are sent only after the line "ready". It would run what is left unread, so nothing may be left.
feed() {
    echo "$1 ready"
    { head -c "$2" || kill $$; } | {
        (job)
        code=$?
        cat >/dev/null
        exit $code
    }
}
