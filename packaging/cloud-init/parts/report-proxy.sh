# shellcheck shell=sh disable=SC2034,SC2154
# Lets `report` name the proxy of a download at which the package manager has failed.
errors=$(cat "$tmp/log")
. ./name-proxy.sh
