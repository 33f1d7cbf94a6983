# shellcheck shell=sh
# pin_consul VERSION: dnf offers only that series (2.0) or release (2.0.3) of consul, from any
# repository. It needs no other part. Without a plugin, dnf 4 has only the exclusions in dnf.conf.
# They hide an installed Consul of another version too: `dnf install consul` replaces that one, and
# `dnf upgrade` does not.

pin_consul() (
    file=/etc/dnf/dnf.conf digits=0123456789 start='' others=''
    if ! command -v dnf >/dev/null; then
        echo "Consul is not pinned to $1 without dnf; to keep it, run: zypper addlock consul" >&2
        exit 0
    fi
    # Exclusions are patterns, so there is one for each character at which a version may differ.
    # The first is a digit, because consul-docker-host must not match.
    for c in $(echo "$1" | fold -w1); do
        case $start$c in
            ?) others="consul-[$(echo $digits | tr -d "$c")]*" ;;
            *[0-9][0-9]) others="$others consul-$start consul-$start""[!$c]*" ;;
            *) others="$others consul-$start""[!$c]*" ;;
        esac
        start=$start$c
    done
    grep -qs '^\[main]' $file || echo '[main]' >>$file
    ours='/^# Keeps Consul at /d;/^exclude[a-z]*=consul-\[/d'
    # A second line of a key would replace the administrator's, but dnf adds up these two keys.
    for key in excludepkgs exclude ''; do
        sed "$ours" $file | grep -q "^$key *=" || break
    done
    if [ -z "$key" ]; then
        echo "cannot pin Consul: $file has both exclude and excludepkgs; join them in one line" >&2
        exit 1
    fi
    note="# Keeps Consul at $1. To move it, delete the next line, run 'dnf install consul-RELEASE',"
    note="$note and pin again with install.sh or the deploy."
    sed -i -e "$ours" -e "/^\[main]/a $note\n$key=$others consul-$1""[$digits]*" $file
)
