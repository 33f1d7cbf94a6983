#!/bin/sh
# programs-install.sh URL VERSION KEYS PROGRAM...: installs consul, docker and compose in the given
# order, by the parts of install.sh. URL is Consul's repository, and KEYS are its fingerprints.
# shellcheck disable=SC1091,SC2034,SC2154 # the parts read and set these variables
CONSUL_DEB_URL=$1 CONSUL_RPM_URL=$1 CONSUL_VERSION=$2 CONSUL_KEYS=$3
shift 3
exec </dev/null
# All hosts run this at once, so Ubuntu's needrestart must not restart their services.
export NEEDRESTART_SUSPEND=1
. ./presence.sh
. ./parts/common.sh
. ./parts/family.sh
. ./parts/renew.sh

# The parts install whatever is missing, so only the current program may look so.
has() {
    case $1 in
        docker) [ "$program" != docker ] || has_engine ;;
        consul) [ "$program" != consul ] || has_consul ;;
        *) is_program "$1" ;;
    esac
}

if [ "$format" = deb ]; then
    # Without --allowerasing, dnf does not remove a conflicting package either.
    add() { retry apt-get -qy --no-remove -o Dpkg::Options::=--force-confold install "$@"; }
    refresh() {
        sources=$(cat /etc/apt/sources.list.d/* 2>/dev/null | cksum)
        [ -e "$tmp/$sources" ] || retry apt-get -q update
        : >"$tmp/$sources"
    }
    complete_dpkg() { dpkg --configure --pending --force-confdef --force-confold; }
    refresh
    # After an interruption, a package may lack its dependencies.
    (retry complete_dpkg) || add --fix-broken
fi

# The repositories that a host has take precedence, as those of a closed network must.
add_offered_consul() {
    . ./parts/pinning.sh
    if [ "$format" = deb ]; then
        offered=$(apt-cache madison consul | awk '$NF == "Packages" { print $3 }')
    else
        offered=$(retry dnf -qy --setopt=disable_excludes=main repoquery consul)
        offered=$(echo "$offered" | sed -n 's/^consul-[0-9]*://p')
    fi
    echo "$offered" | wanted >/dev/null || return 0
    choose 'this host'
    if [ "$format" = deb ]; then
        add "consul=$version"
    else
        add consul
    fi
}

add_offered_compose() {
    for name in docker-compose-plugin moby-compose; do
        if [ "$format" = deb ]; then
            ! dpkg -s docker.io 2>/dev/null | grep -q 'ok installed' || return 0
            apt-cache policy $name | grep -q 'Candidate: [0-9]' || continue
            add --no-install-recommends $name
        else
            has dnf && [ "$(dnf -qy repoquery $name)" ] || continue
            add $name
        fi
        return
    done
}

for program; do
    has consul || add_offered_consul
    . ./parts/programs.sh
    if [ "$program" = compose ] && ! docker compose version >/dev/null 2>&1; then
        # What Compose recommends may be a second Docker.
        [ "$format" = deb ] || ! has dnf ||
            add() { retry dnf -qy --setopt=install_weak_deps=False install "$@"; }
        add_offered_compose
        . ./parts/compose.sh
    fi
done
# Our package needs it anyway, and with it the host can pull images before the first wave.
has python3 || add python3
