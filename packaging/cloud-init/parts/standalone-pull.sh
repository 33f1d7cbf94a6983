# shellcheck shell=sh disable=SC2154,SC2086
# Pulls Registrator's $image. Docker gets the package manager's proxy only if it fails without one.
# Every user can read a unit's Environment=, so the proxy's password is in a file of its own.
docker inspect $image >/dev/null 2>&1 || docker pull $image && exit
proxy=$(proxy_for https://docker.io) file=/etc/systemd/system/docker.service.d/proxy
if [ "$proxy" ]; then
    printf HTTPS_PROXY=%s "$proxy" | install -Dm600 /dev/stdin $file
    printf '[Service]\nEnvironmentFile=%s' $file >$file.conf
    systemctl daemon-reload
    systemctl restart docker
    docker pull $image && exit
fi
fail "cannot pull $image (proxy: $(docker info -f '{{or .HTTPSProxy "none"}}' | sed 's/.*@//'))"
