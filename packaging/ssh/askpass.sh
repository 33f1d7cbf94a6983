#!/bin/sh
# askpass.sh PROMPT: passes a prompt of ssh to the deploy, and prints the deploy's answer. ssh runs
# it: see SSH_ASKPASS in ssh(1). The two named pipes keep the answer off the disk.
pipes=${CONSUL_DOCKER_HOST_PROMPTS:?}
printf '%s:%s\0' "${SSH_ASKPASS_PROMPT:-}" "$1" >"$pipes/prompts"
[ -z "${SSH_ASKPASS_PROMPT:-}" ] || exit 1
IFS= read -r answer <"$pipes/answers"
printf '%s\n' "$answer"
