#!/bin/sh
# Runs in the root of an image: installs the user's files. Directories that exist keep their owner
# and mode, and links to directories are followed within the image.
set -eu
cd /var/tmp/bake/files
find . -type f | while IFS= read -r file; do
    install -D -T -m "$(stat -c %a "$file")" "$file" "${file#.}"
done
umask 022
find . -type l | while IFS= read -r link; do
    mkdir -p "$(dirname "${link#.}")"
    ln -sfT -- "$(readlink "$link")" "${link#.}"
done
