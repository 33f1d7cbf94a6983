#!/bin/sh
# missing.sh PROGRAM...: runs in the root of an image, and prints those that a unit would not find.
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
for program; do
    case $program in
        /*) [ -f "$program" ] && [ -x "$program" ] ;;
        *) command -v "$program" >/dev/null ;;
    esac || echo "$program"
done
