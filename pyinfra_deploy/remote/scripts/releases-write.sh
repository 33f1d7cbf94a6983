#!/bin/sh
# releases-write.sh DIRECTORY SHA256 [PACKAGE NAME]: keeps the file PACKAGE as NAME, replaces the
# record of deploys by standard input, and removes the packages that the record does not name.
set -e
umask 022
mkdir -p "$1"
cd "$1"
cat >history.new
echo "$2  history.new" | sha256sum --check --quiet
if [ $# -gt 2 ]; then
    rm -f package.new
    cp "$3" package.new
    chmod 0644 package.new
    sync package.new
    mv -f package.new "$4"
fi
sync history.new
mv -f history.new history.json
for file in *.deb *.rpm; do
    grep -qF "\"$file\"" history.json || rm -f "$file"
done
