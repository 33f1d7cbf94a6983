# shellcheck shell=sh
# Writes apt's source, unless a file lists that channel with another key, which would stop apt.
list=/etc/apt/sources.list
mkdir -p $list.d
grep -Els "$PATTERN" $list $list.d/*.list $list.d/*.sources | xargs -r grep -lw "$CHANNEL" |
    xargs -r grep -LF "$KEY" | grep -q . || printf %s "$TEXT" >"$SOURCE"
