#!/bin/sh
# write.sh FILE MODE OWNER SHA256: replaces the file atomically by standard input; nobody else can
# read a part of it. Fails, and changes nothing, unless the text is whole: a lost connection ends it
# as well.
set -e
mkdir -p "$(dirname "$1")"
rm -f "$1.new"
trap 'rm -f "$1.new"' EXIT
(umask 077 && cat >"$1.new")
echo "$4  $1.new" | sha256sum --check --quiet
chown "$3" "$1.new"
chmod "$2" "$1.new"
mv -f "$1.new" "$1"
