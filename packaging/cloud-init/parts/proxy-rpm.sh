# shellcheck shell=sh disable=SC2034
# `configured` prints the proxy of dnf.conf with its login, and nothing for "_none_".
conf() { sed -n "/^\[main]/,/^\[/s/^proxy$1 *= *//p" /etc/dnf/dnf.conf | tail -1; }
# In a URL, every byte may be written as a percent sign and two hexadecimal digits.
quote() { conf "$1" | od -An -vtx1 -w999 | sed 's/ 0a$//;s/ /%/g'; }
configured() {
    login=$(quote _username):$(quote _password)@
    [ "$login" != :@ ] || login=
    conf '' | grep // | { IFS=/ read -r a b c && printf %s "$a//$login$c"; }
} 2>/dev/null
