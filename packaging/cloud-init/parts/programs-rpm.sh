# shellcheck shell=sh disable=SC2154,SC1091,SC2016
# Installs Docker and Consul where they are missing. $url is Consul's archive, $keys its keys.

# repo NAME URL FINGERPRINTS PATHS: adds a repository with the first path that is served, unless the
# host has one of that name. If its owner deletes it later, dnf skips it.
repo() {
    file=/etc/yum.repos.d/$1.repo key=/etc/pki/rpm-gpg/$1
    [ ! -e "$file" ] || return 0
    has gpg || add gnupg2
    trust "$2" "$3" "$key" -a
    for dir in $4 ''; do
        [ "$dir" ] || fail "$2 serves none of $4; install that program first"
        at=$2/$(echo "$dir" | sed "s/.releasever/$major/")/$(uname -m)
        get "$at/stable/repodata/repomd.xml" && break
    done
    printf '%s\n' "[$1]" "name=$1" "baseurl=$2/$dir/\$basearch/stable" gpgcheck=1 \
        "gpgkey=file://$key" skip_if_unavailable=1 >"$file"
}

VERSION_ID=''
. /etc/os-release
# On RHEL, $releasever may have a minor release, for which nobody has a directory.
major=$(echo "$VERSION_ID" | cut -d. -f1)
case $ID in
    amzn) docker=docker path=AmazonLinux/latest ;;
    fedora) docker=moby-engine path='fedora/$releasever' ;;
    *) docker=docker-ce path=RHEL/$major ;;
esac
if ! has docker; then
    # Enterprise Linux has no Docker of its own.
    if [ $docker = docker-ce ]; then
        # Docker's firewall needs this module, which Enterprise Linux 10 does not install. A
        # container or an image that is being made has no modules of the running kernel.
        extra=kernel-modules-extra-$(uname -r)
        [ ! -d "/usr/lib/modules/$(uname -r)" ] || modprobe -q xt_addrtype || (add "$extra") ||
            fail "Docker needs $extra; run dnf upgrade, reboot, and install again"
        repo $docker https://download.docker.com/linux/rhel \
            060A61C51B558A7F742B77AAC52FEB6B621E9F35 "$major"
    fi
    add $docker
    . ./docker-logs.sh
    systemctl enable --now docker
fi
if ! has consul; then
    # Consul is a static program, so the package for another system works too.
    repo hashicorp "$url" "$keys" "$path RHEL/9"
    . ./choose-rpm.sh
    . ./standalone-pin-rpm.sh
    add consul
fi
