#!/bin/sh
# Part of the scripts that work on the overlay's files. There may be thousands, so one program
# filters all of them. A line of a list ends with a path, which begins at its first slash.

# without LIST <LINES: print the lines whose paths are not in the list
without() {
    { printf '%s\n=\n' "$1" && cat; } | awk '{ path = substr($0, index($0, "/")) }
        is_line && /\// && !(path in listed)
        !is_line { listed[path]; is_line = $0 == "=" }'
}
