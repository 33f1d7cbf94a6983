#!/bin/sh
# Runs in the root of an existing image, with the network.
#   list        print the packages for which a security archive has a newer version
#   install     install these updates, as far as that is possible without the image's disk
# It exits with 75 if it cannot read the archive.
set -eu
export DEBIAN_FRONTEND=noninteractive LC_ALL=C.UTF-8
MENU=/boot/grub/grub.cfg
# An image keeps the Docker and the Consul of its base, as a host does under unattended-upgrades.
KEPT='consul(-enterprise)?$|containerd([.]io)?$|docker[.]io$|docker-(buildx|ce|cli|compose)'

# installed [PATTERN]: prints the name and the version of each installed package.
installed() {
    dpkg-query --show --showformat='${db:Status-Status} ${Package} ${Version}\n' "$@" |
        sed -n 's/^installed //p'
}

# apt's candidate does not tell, because it may be that of a later point release.
list_pending() {
    installed >/run/installed
    cut -d ' ' -f 1 /run/installed | xargs apt-cache madison >/run/offered
    # A line of apt is: NAME | VERSION | URL SUITE/COMPONENT ARCHITECTURE Packages
    awk 'NR == FNR { own[$1] = $2; next }
        $6 ~ /-security\// && $NF == "Packages" { print $1, own[$1], $3 }' \
        /run/installed /run/offered |
        while read -r name own offered; do
            if dpkg --compare-versions "$own" lt "$offered"; then
                echo "$name"
            fi
        done | sort -u >/run/pending
}

# A boot loader must be written to the disk, and so must a kernel if /boot is not in the root.
list_installable() {
    needs_disk='grub|shim|systemd-boot'
    [ -e "$MENU" ] || needs_disk="$needs_disk|linux-"
    apt-mark showhold >/run/held
    grep -Ev "^($needs_disk|$KEPT)" /run/pending |
        grep -Fvx -f /run/held >/run/installable || :
}

upgrade() {
    printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
    chmod 0755 /usr/sbin/policy-rc.d
    apt-mark showauto >/run/automatic
    xargs apt-get --quiet=2 --yes --no-install-recommends --no-remove --only-upgrade \
        -o Dpkg::Options::=--force-confold install </run/installable
    # apt takes each package that it was given for one that the user wants to keep.
    xargs --no-run-if-empty apt-mark auto </run/automatic >/dev/null
    rm /usr/sbin/policy-rc.d
}

newest() {
    linux-version sort --reverse | head -n 1
}

# update-grub needs the disk, so a new kernel takes the place of the old one in the existing menu.
upgrade_with_kernel() {
    linux-version list >/run/kernels
    # The hooks of a kernel run update-grub only if there is a menu.
    mv "$MENU" "$MENU.aside"
    upgrade
    old=$(newest </run/kernels)
    new=$(linux-version list | grep -Fvx -f /run/kernels | newest)
    if [ -n "$old" ] && [ -n "$new" ]; then
        sed -i "s/$old/$new/g" "$MENU.aside"
        installed "linux-*-$old" | cut -d ' ' -f 1 | xargs --no-run-if-empty dpkg --purge
    fi
    mv "$MENU.aside" "$MENU"
}

apt-get --quiet=2 -o APT::Update::Error-Mode=any update >&2 || exit 75
list_pending
if [ "$1" = list ]; then
    cat /run/pending
    exit
fi
list_installable
[ -s /run/installable ] || exit 0
if [ -e "$MENU" ]; then
    upgrade_with_kernel
else
    upgrade
fi
