#!/bin/sh
# settings-write.sh FILE SHA256 [MODE]: replaces the file atomically by standard input. It keeps its
# owner, and its mode unless another one is given; fails, and changes nothing, unless the text is
# whole, because a lost connection ends it as well.
set -e
trap 'rm -f "$1.new"' EXIT
cp -p "$1" "$1.new" 2>/dev/null || install -m 0644 /dev/null "$1.new"
[ -z "${3:-}" ] || chmod "$3" "$1.new"
cat >"$1.new"
echo "$2  $1.new" | sha256sum --check --quiet
mv -f "$1.new" "$1"
