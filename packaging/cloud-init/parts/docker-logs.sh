# shellcheck shell=sh disable=SC2086
# Limits the logs of a new Docker, before its first start. A file of the user is kept. Docker would
# not start with the limit if its command line has --log-driver or --log-opt.
# The package recognises this file by its exact text: see scripts/lifecycle/log-limit.sh.
file=/etc/docker/daemon.json logs='"log-opts": {"max-size": "10m", "max-file": "3"}'
mkdir -p /etc/docker
. ./standalone-dns.sh
# The options may be in /etc/default, in /etc/sysconfig, in the unit or in a drop-in.
unit='systemd/system/docker.*'
grep -Rqs '^[^#]*--log-[do]' /etc/[ds]*/docker /etc/$unit /usr/lib/$unit || {
    [ -e $file ] || echo "{$logs}" >$file
    . ./standalone-logs.sh
}
