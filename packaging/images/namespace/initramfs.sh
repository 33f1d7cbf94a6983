#!/bin/sh
# initramfs.sh ROOT, mmdebstrap's last hook: makes the initramfs and its links. Until now INITRD=No
# has kept the packages from it, which would make it twice.
set -e
unset INITRD
for version in $(chroot "$1" linux-version list); do
    chroot "$1" update-initramfs -c -k "$version"
    chroot "$1" linux-update-symlinks install "$version" "/boot/vmlinuz-$version"
done
