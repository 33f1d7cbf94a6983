#!/bin/sh
# observe.sh 'NAME FUNCTION [ARGUMENT]...'...: prints the host's state as one JSON object, in which
# each NAME has the output of its function. It changes nothing, and fails if a function does.
# This is shell because a new host may have no Python.
root=${CONSUL_DOCKER_HOST_ROOT:-}

read_installed() {
    . ./installed.sh
}

read_content() {
    . ./content.sh
}

read_key_state() {
    . ./key-state.sh
}

read_agent() {
    printf '%s\n' "$2" | {
        . ./agent.sh
    }
}

read_by_python() {
    . ./if-python.sh
}

# Prints "missing" if the host has Docker, but not Compose 2.
read_compose() {
    ! command -v docker >/dev/null || docker compose version >/dev/null 2>&1 || echo missing
}

# A broken item is an answer, not an error.
read_check() { consul-docker-host check --json 2>/dev/null || :; }

# read_text FILE: prints the file as UTF-8 with LF as its line end; nothing if it is missing
read_text() {
    [ -f "$1" ] || return 0
    case $(od -An -tx1 -N2 "$1") in
        ' ff fe' | ' fe ff') text=$(iconv -f UTF-16 -t UTF-8 "$1") ;;
        *) text=$(cat "$1") ;;
    esac || return
    printf '%s\n' "$text" | LC_ALL=C sed '1s/^\xef\xbb\xbf//; s/\r$//; s/\r/\n/g'
}

# read_files PATH...: prints PATH|MODE OWNER DIGEST for each existing file
read_files() {
    for file; do
        [ -f "$file" ] || continue
        digest=$(sha256sum <"$file")
        printf '%s|%s %s\n' "$file" "$(stat -c '%a %U:%G' "$file")" "${digest%% *}"
    done
}

read_group() { getent group "$1" || :; }

# read_unapplied MARK PATH...: prints the paths that are newer than the mark, or the missing mark
read_unapplied() {
    mark=$1
    shift
    [ -e "$mark" ] || echo "$mark"
    find "$@" -newer "$mark" 2>/dev/null || :
}

# read_releases DIRECTORY: prints in one line when the package was installed, in seconds, and the
# names of the files in the directory; then the history of deploys
read_releases() {
    printf '%s' "$(stat -c %Y /usr/lib/consul-docker-host 2>/dev/null || echo 0)"
    for file in "$1"/*; do
        printf ' %s' "${file##*/}"
    done
    echo
    [ ! -e "$1/history.json" ] || cat "$1/history.json"
}

# read_member DIRECTORY: if init or join has made the membership there, prints the SHA-256 of the
# CA's public key, "forming" or "complete", and the record with role and datacenter
read_member() {
    [ -d "$1" ] || return 0
    # A CA that is extended keeps its key. Consul's keys follow the identifier of the curve P-256
    # and the header of a bit string. A certificate without such a key counts as a whole.
    key=$(grep -v -e ----- "$1/ca.pem" | base64 -di 2>/dev/null | od -An -v -tx1 | tr -d ' \n' |
        grep -o '2a8648ce3d030107034200.\{130\}')
    printf %s "${key:-$(tr -d '[:space:]' <"$1/ca.pem")}" | sha256sum | cut -c 1-64
    [ -e "$1/forming" ] && echo forming || echo complete
    cat "$1/member.json" || :
}

# A process may end between the listing and the reading, which does not matter here.
runs_consul() { grep -sqx consul "$root"/proc/[0-9]*/comm; }

# Prints each sign that the host runs Consul or has been a member, whatever installed it.
read_signs() {
    ! runs_consul || echo 'runs Consul'
    for folder in /opt/consul /var/lib/consul /var/consul /srv/consul /consul/data; do
        if [ -e "$root$folder/serf" ] || [ -e "$root$folder/raft" ]; then
            echo "has data of Consul in $folder"
        fi
    done
}

# Only a server listens on port 8300 (hexadecimal 206C), whatever address it has.
read_server() {
    ! runs_consul || cat "$root/proc/net/tcp" "$root/proc/net/tcp6" 2>/dev/null |
        awk '$2 ~ /:206C$/ && $4 == "0A" { print "server"; exit }'
}

# Prints the state of Consul's unit, and an ID that changes with each of its starts.
read_agent_start() {
    systemctl show --property=ActiveState,InvocationID consul.service 2>/dev/null || :
}

# Prints the version that pin_consul (packaging/cloud-init/parts) has pinned. It reads the rule and
# not its comment, because an administrator may have changed the rule.
read_pin() {
    sed -n 's/^exclude[a-z]*=consul-\[.* consul-\([0-9.]*\)\[0123456789]\*$/\1/p' /etc/dnf/dnf.conf
    sed -n 's/^Pin: version \/^\([][0-9.]*\)(.*/\1/p' /etc/apt/preferences.d/consul.pref |
        tr -d '[]'
} 2>/dev/null

# Prints each of these words that applies to the host.
#   engine       it has Docker or Podman
#   docker       it has the command of that name
#   consul       it has Consul
#   new-docker   we have installed its Docker, and have not yet set the containers' DNS
read_programs() {
    . ./presence.sh
    ! has_engine || echo engine
    ! is_program docker || echo docker
    ! has_consul || echo consul
    [ ! -e $new ] || echo new-docker
}

is_packaged() { dpkg-query -S "$1" >/dev/null 2>&1 || rpm -qf "$1" >/dev/null 2>&1; }

# Prints "old" if the host's package is of a release before 0.6.0. A user's package has its own
# name and version, so the release is known by a file that 0.6.0 has added. The database of dpkg or
# rpm distinguishes an old package from one that has lost this file.
read_old_package() {
    program=/usr/bin/consul-docker-host
    marker=/usr/lib/consul-docker-host/host_program/health/codes.py
    if [ -e "$root$program" ] && [ ! -e "$root$marker" ]; then
        ! is_packaged $program || is_packaged $marker || echo old
    fi
}

# print_member NAME FUNCTION [ARGUMENT]...
print_member() {
    printf '%s"%s": "' "$separator" "$1"
    shift
    output=$("$@") || exit
    [ -z "$output" ] || printf %s "$output" | LC_ALL=C sed -z 's/[\\"]/\\&/g; s/\n/\\n/g'
    printf '"'
    separator=', '
}

separator='{'
for member; do
    eval "print_member $member"
done
echo '}'
