#!/bin/sh
# compose.sh FAMILY: installs Compose 2 from the host's repositories, or fails with the remedy.
. ./managers.sh

# Docker's name for it, Ubuntu's, Microsoft's, and that of Debian 13, Fedora and SUSE.
NAMES='docker-compose-plugin docker-compose-v2 moby-compose docker-compose'

has_compose() { docker compose version >/dev/null 2>&1; }

# add_deb NAME: Debian 12's docker-compose is version 1. The distribution's Compose, and what a
# package recommends, may bring a second Docker.
add_deb() {
    case $1 in
        docker-compose | docker-compose-v2)
            LC_ALL=C dpkg -s docker.io 2>/dev/null | grep -q 'ok installed' || return 1
            ;;
    esac
    version=$(LC_ALL=C apt-cache policy "$1" | sed -n 's/^ *Candidate: \([0-9]*:\)\{0,1\}//p')
    case $version in
        '' | '(none)' | [01].*) return 1 ;;
    esac
    run_apt install --no-install-recommends --no-remove "$1"
}

add_rpm() {
    if is_zypper; then
        run_zypper install --no-recommends "$1"
    else
        run_dnf --setopt=install_weak_deps=False install "$1"
    fi
}

# add_any FAMILY
add_any() {
    for name in $NAMES; do
        case $1 in
            rpm) add_rpm "$name" || continue ;;
            *) add_deb "$name" || continue ;;
        esac
        ! has_compose || return 0
    done
    return 1
}

add_any "$1" && exit
[ "$1" = deb ] && unlocked apt-get update && add_any deb && exit
echo "the applications need Docker Compose 2, which cannot be installed from the repositories of" \
    "this host: add Docker's, or where Docker has none, as for Amazon Linux, install the plugin" \
    'by hand (https://docs.docker.com/compose/install/linux/); or set cdh_applications = [] for' \
    'this host' >&2
exit 1
