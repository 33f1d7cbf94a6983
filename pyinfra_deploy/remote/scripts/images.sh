#!/bin/sh
# images.sh: prints "container APPLICATION IMAGE ID" for each container of an application, and then
# "image ID DIGEST..." for each of their images. It prints "unknown" if Docker gives no answer.

describe() {
    containers=$(docker ps --all --quiet --filter label=consul-docker-host.digest) || return
    [ -n "$containers" ] || return 0
    project='{{index .Config.Labels "com.docker.compose.project"}}'
    # shellcheck disable=SC2086 # a list of IDs
    lines=$(docker inspect --format "container $project {{.Config.Image}} {{.Image}}" $containers)
    printf '%s\n' "$lines"
    printf '%s\n' "$lines" | awk '{ print $4 }' | sort -u |
        xargs docker image inspect --format 'image {{.Id}}{{range .RepoDigests}} {{.}}{{end}}'
}

PATH=$PATH:/usr/local/bin:/snap/bin
# A request would start a Docker that is stopped.
if ! systemctl is-active --quiet docker.service snap.docker.dockerd.service || ! describe; then
    echo unknown
fi 2>/dev/null
