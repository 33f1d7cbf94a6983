#!/bin/sh
# pin.sh VERSION: pins Consul. The installers' pin-deb.sh or pin-rpm.sh is sent before this text.
set -eu
umask 022
pin_consul "$1"
