# shellcheck shell=sh disable=SC2154,SC2086
# Installs $PACKAGES from the repository that the host now has, after Docker and Consul.
[ "$format" = deb ] || has dnf || fail "the repository serves apt and dnf; install the rpm itself"
refresh
. ./pinning.sh
# The repository of a closed network has Consul itself.
if has consul; then
    :
elif [ "$format" = deb ]; then
    url=$REPOSITORY/apt
    if apt-cache madison consul | grep -qF " $url "; then
        . ./choose-deb.sh
    fi
elif dnf -qy repoquery --repo "$REPO_ID" consul | grep -q ^consul; then
    . ./choose-rpm.sh
    add consul
fi
. ./programs.sh
add $PACKAGES
consul-docker-host apply
. ./docker-dns.sh
