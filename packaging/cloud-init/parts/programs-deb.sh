# shellcheck shell=sh disable=SC2154,SC1091,SC2015
# Installs Docker and Consul where they are missing. $url is Consul's archive, $keys its keys.
has docker && has consul || refresh
has docker || has dockerd || {
    . ./docker-logs.sh
}
has docker || add docker.io
# Debian 13 has the command in a package of its own.
has docker || add docker-cli
if ! has consul; then
    # A second source for the same archive, with another key file, would stop apt altogether.
    if ! apt-get update --print-uris | grep -qF "$url/"; then
        has curl && has gpg || add --no-install-recommends ca-certificates curl gpg
        # The names are those of HashiCorp's guide, so following it later replaces these files.
        key=/usr/share/keyrings/hashicorp-archive-keyring.gpg
        trust "$url" "$keys" $key ''
        UBUNTU_CODENAME='' VERSION_CODENAME='' file=/etc/apt/sources.list.d/hashicorp.list
        . /etc/os-release
        # Consul is a static program, so the package for another release works too. A source that
        # is not served would make each later refresh fail, so its index is tried first.
        for suite in $UBUNTU_CODENAME $VERSION_CODENAME noble ''; do
            [ "$suite" ] ||
                fail "$url serves neither $VERSION_CODENAME nor noble; install Consul first"
            get "$url/dists/$suite/Release" && break
        done
        echo "deb [signed-by=$key] $url $suite main" >$file
        (refresh) || { rm $file && exit 1; }
    fi
    . ./choose-deb.sh
    . ./standalone-pin-deb.sh
fi
