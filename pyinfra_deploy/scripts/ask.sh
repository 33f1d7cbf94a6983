#!/bin/sh
# ask.sh: the deprecated agent.ASK, which defines "ask" and "api" for the commands appended to it.
# The token is the first line of standard input, or else the agent's own. curl reads token and body
# from standard input, so that no process list shows them.
# shellcheck disable=SC1091,SC2034,SC2154 # the package's files read and set these variables
lib=${CONSUL_DOCKER_HOST_ROOT:-}/usr/lib/consul-docker-host
if [ -r "$lib/base.sh" ]; then
    . "$lib/base.sh"
    [ ! -r "$lib/settings.sh" ] || . "$lib/settings.sh"
elif [ -r "$lib/lib.sh" ]; then
    . "$lib/lib.sh"
else
    exit 0
fi
# Release 0.1 parses the settings in the shell; later ones save those that were applied.
if command -v load_config >/dev/null; then
    QUIET=1
    load_config
elif [ -r "$STATE/settings.env" ]; then
    . "$STATE/settings.env"
fi
own_token=
[ ! -f "$ROOT${AGENT_TOKEN_FILE:-}" ] || own_token=$(tr -d '[:space:]' <"$ROOT$AGENT_TOKEN_FILE")
read -r token || :
token=${token:-$own_token}

# ask METHOD PATH [BODY]: print the answer, then its HTTP status
ask() {
    {
        [ -z "$token" ] || printf 'header = "X-Consul-Token: %s"\n' "$token"
        printf 'data-raw = "%s"\n' "$(printf %s "${3:-}" | sed -z 's/["\\]/\\&/g; s/\n/\\n/g')"
    } | curl --noproxy '*' -s --max-time "${PATIENCE:-10}" -K - -X "$1" -w '\n%{http_code}\n' \
        "http://$ADDRESS:$HTTP_PORT/v1/$2"
}

# api PATH: print the answer to the agent's own token, or fail
api() {
    printf 'X-Consul-Token: %s\n' "$own_token" |
        curl --noproxy '*' -sf --max-time 3 -H @- "http://$ADDRESS:$HTTP_PORT/v1/$1"
}
