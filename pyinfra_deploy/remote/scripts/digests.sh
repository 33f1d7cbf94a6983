#!/bin/sh
# digests.sh FAMILY PACKAGE: prints "DIGEST PATH" for each file, as it was in the installed package.
if [ "$1" = rpm ]; then
    rpm -q --queryformat '[%{FILEDIGESTS} %{FILENAMES}\n]' "$2"
else
    dpkg-query --control-show "$2" md5sums
fi 2>/dev/null || :
