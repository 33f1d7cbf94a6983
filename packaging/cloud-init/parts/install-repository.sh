# shellcheck shell=sh disable=SC2154
# The body of the repository's install.sh.
. ./by-hand.sh
. ./family.sh
. ./renew.sh
key=$RPM_KEY source=$RPM_SOURCE text=$RPM_TEXT
[ "$format" = rpm ] || key=$DEB_KEY source=$DEB_SOURCE text=$DEB_TEXT
mkdir -p "$(dirname "$key")" "$(dirname "$source")"
printf %s "$KEY" >"$key"
# The administrator may have changed the channel. A second source with another key would stop apt.
list=/etc/apt/sources.list
[ -e "$source" ] || grep -Eqs "$DEB_PATTERN" $list $list.d/*.list $list.d/*.sources ||
    printf %s "$text" >"$source"
. ./from-repository.sh
