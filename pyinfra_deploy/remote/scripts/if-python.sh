#!/bin/sh
# if-python.sh PROGRAM [ARGUMENT]...: runs the text of a Python program; prints nothing on a host
# without Python.
command -v python3 >/dev/null || exit 0
python3 -ISB -c "$@"
