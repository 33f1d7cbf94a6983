#!/bin/sh
# settings-read.sh FILE: prints the file as UTF-8 with LF as its line end; nothing if it is missing.
[ -f "$1" ] || exit 0
case $(od -An -tx1 -N2 "$1") in
    ' ff fe' | ' fe ff') text=$(iconv -f UTF-16 -t UTF-8 "$1") ;;
    *) text=$(cat "$1") ;;
esac || exit
[ -z "$text" ] || printf '%s\n' "$text" | LC_ALL=C sed '1s/^\xef\xbb\xbf//; s/\r$//; s/\r/\n/g'
