#!/bin/sh
# programs-plan.sh FAMILY URL VERSION PROGRAM...: prints what programs-install.sh would add besides
# the programs, as "repository URL" and "package NAME", or "refused REASON". It refreshes no list,
# so it may name a repository that turns out to be unnecessary.
# shellcheck disable=SC1091
. ./presence.sh

export LC_ALL=C
ID='' ID_LIKE='' VERSION_ID='' UBUNTU_CODENAME=''
. /etc/os-release
family=$1 url=$2 version=$3
shift 3
programs=" $* "
DOCKER=https://download.docker.com/linux
BY_HAND='install it by https://docs.docker.com/compose/install/linux/ as'
BY_HAND="$BY_HAND /usr/local/lib/docker/cli-plugins/docker-compose, or set cdh_applications = []"

wants() { echo "$programs" | grep -q " $1 "; }

has_version() { grep -Eq "^$(echo "$version" | sed 's/\./[.]/g')([.+-]|\$)"; }

cached() { apt-cache -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= "$@"; }

apt_source() {
    ! apt-get update --print-uris | grep -qF "$1/" || return 0
    echo "repository $1"
    is_program curl && is_program gpg || printf 'package %s\n' ca-certificates curl gpg
}

dnf_source() {
    [ ! -e "/etc/yum.repos.d/$1.repo" ] || return 0
    echo "repository $2"
    is_program gpg || echo package gnupg2
}

consul_deb() { cached madison consul | awk '{ print $3 }' | has_version || apt_source "$url"; }

consul_rpm() {
    dnf -qy --setopt=disable_excludes=main repoquery consul | sed -n 's/^consul-[0-9]*://p' |
        has_version || dnf_source hashicorp "$url"
}

docker_deb() { :; }

docker_rpm() {
    case " $ID $ID_LIKE " in
        ' amzn '* | ' fedora '*) ;;
        *' rhel '* | *' centos '* | *' fedora '*)
            dnf_source docker-ce $DOCKER/rhel
            [ ! -d "/usr/lib/modules/$(uname -r)" ] || modprobe -qn xt_addrtype ||
                echo "package kernel-modules-extra-$(uname -r)"
            ;;
        *) echo "refused the deploy knows no package of Docker for $ID; install Docker yourself" ;;
    esac
}

# Before Docker is there, only its file shows a Compose that was installed by hand.
has_plugin() {
    for directory in ~root/.docker /usr/local/lib/docker /usr/local/libexec/docker \
        /usr/lib/docker /usr/libexec/docker; do
        [ ! -x "$directory/cli-plugins/docker-compose" ] || return 0
    done
    return 1
}

compose_deb() {
    ! has_plugin || return 0
    # Ubuntu, and Debian since 13, have Compose 2 for their own Docker.
    if wants docker || dpkg -s docker.io 2>/dev/null | grep -q 'ok installed'; then
        [ -z "$UBUNTU_CODENAME" ] && [ "${VERSION_ID%%.*}" -lt 13 ] 2>/dev/null || return 0
    fi
    ! cached policy docker-compose-plugin moby-compose | grep -q 'Candidate: [0-9]' || return 0
    if [ "$UBUNTU_CODENAME" ]; then
        apt_source $DOCKER/ubuntu
    else
        apt_source $DOCKER/debian
    fi
}

compose_rpm() {
    ! has_plugin || return 0
    if [ "$ID" = fedora ] || [ "$(dnf -qy repoquery docker-compose-plugin moby-compose)" ]; then
        :
    elif [ "$ID" = amzn ]; then
        echo "refused Amazon Linux has no package of Docker Compose 2; $BY_HAND"
    else
        dnf_source docker-ce $DOCKER/rhel
    fi
}

for program; do
    if is_program apt-get || is_program dnf; then
        "${program}_$family"
    elif [ "$program" != compose ]; then
        echo "refused the deploy installs $program only with apt or dnf; install it yourself"
    fi
done
is_program python3 || echo package python3
if wants compose && ! wants docker && ! docker --version 2>/dev/null | grep -q '^Docker'; then
    echo "refused the applications need Docker and its command, but this host has another engine," \
        'which the deploy keeps; install Docker yourself, or set cdh_applications = []'
fi
