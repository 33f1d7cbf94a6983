#!/bin/sh
# logins.sh PROGRAM: compares with the text of logins.py; prints nothing on a host without Python.
command -v python3 >/dev/null || exit 0
python3 -ISB -c "$1" compare
