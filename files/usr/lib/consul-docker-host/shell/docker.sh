# Functions for Docker: whether it may be asked, and waiting for it and its images.
# shellcheck shell=sh

# Asking a stopped Docker through its socket would start it against its administrator's will. A
# Docker that hangs never answers, so callers must set a timeout.
may_ask_docker() {
    have docker || return 1
    snap=snap.docker.dockerd.service
    state=$(systemctl show -p LoadState docker.service $snap 2>/dev/null | tr '\n' ' ')
    case $state in
        LoadState=loaded* | LoadState=masked*) is_active docker.service ;;
        *LoadState=loaded*) is_active $snap ;;
    esac
}

# On a host that is short of CPU time, the client alone takes many seconds.
has_docker() { may_ask_docker && timeout 20 docker version >/dev/null 2>&1; }

# has_image REFERENCE: Docker has the image, or has downloaded it now. Sets $image to the name by
# which Docker has it. A digest behind a tag is for the download: Docker knows none of an image that
# was loaded from a file, as in a closed network.
has_image() {
    image=$1
    name=${1%@*}
    case ${name##*/} in
        *:*) image=$name ;;
    esac
    ! docker image inspect "$image" >/dev/null 2>&1 || return 0
    docker pull --quiet "$1" >/dev/null || return 1
    [ "$image" = "$1" ] || docker tag "${image%:*}@${1##*@}" "$image"
}

# wait_for SECONDS COMMAND...: repeat the command until it succeeds, with pauses that grow to that
# length. A registry may be unreachable for hours.
wait_for() {
    longest=$1
    shift
    pause=2
    until "$@"; do
        sleep $pause
        pause=$((pause < longest ? pause * 2 : longest))
    done
}
