#!/bin/sh
# marked.sh: runs the function "job", and prints $mark before and after it on both outputs.
# shellcheck disable=SC2154 # the deploy defines both before this text
printf '\n%s\n' "$mark"
printf '\n%s\n' "$mark" >&2
(job)
code=$?
printf '\n%s\n' "$mark"
printf '\n%s\n' "$mark" >&2
exit $code
