# shellcheck shell=sh disable=SC2154,SC1091,SC2015
# Installs Compose 2 where it is missing, for a package with applications. Follows programs.sh.
has_compose() { docker compose version >/dev/null 2>&1; }
by_hand='install it by https://docs.docker.com/compose/install/linux/ and repeat this'
if has_compose; then
    :
elif [ "$format" = deb ]; then
    offers() { apt-cache policy "$1" | grep -Eq 'Candidate: ([0-9]+:)?([2-9]|[1-9][0-9])\.'; }
    refresh
    # The distribution's Compose would bring its own Docker beside another one.
    compose=docker-compose-plugin
    if dpkg -s docker.io 2>/dev/null | grep -q 'ok installed'; then
        ! offers docker-compose || compose=docker-compose
        ! offers docker-compose-v2 || compose=docker-compose-v2
    fi
    # Debian 12 has only version 1. The names of the files are those of Docker's guide.
    if ! offers $compose; then
        UBUNTU_CODENAME='' VERSION_CODENAME='' file=/etc/apt/sources.list.d/docker.list
        . /etc/os-release
        url=https://download.docker.com/linux/debian suite=$VERSION_CODENAME
        [ -z "$UBUNTU_CODENAME" ] ||
            url=https://download.docker.com/linux/ubuntu suite=$UBUNTU_CODENAME
        has curl && has gpg || add --no-install-recommends ca-certificates curl gpg
        [ ! -e $file ] || fail "no source has Docker Compose 2; $by_hand"
        get "$url/dists/$suite/Release" ||
            fail "cannot download Docker Compose 2 from $url $(reason); $by_hand"
        trust $url 9DC858229FC7DD38854AE2D88D81803C0EBFCD88 /etc/apt/keyrings/docker.asc -a
        echo "deb [signed-by=/etc/apt/keyrings/docker.asc] $url $suite stable" >$file
        (refresh) || { rm $file && exit 1; }
    fi
    add --no-install-recommends $compose
elif [ "$ID" = amzn ]; then
    fail "Amazon Linux has no package of Docker Compose 2; $by_hand"
elif ! has dnf || { [ "$ID" = fedora ] && [ ! -e /etc/yum.repos.d/docker-ce.repo ]; }; then
    add docker-compose
else
    repo docker-ce https://download.docker.com/linux/rhel \
        060A61C51B558A7F742B77AAC52FEB6B621E9F35 "$major"
    add docker-compose-plugin
fi
has_compose || fail "the applications need Docker Compose 2; $by_hand"
