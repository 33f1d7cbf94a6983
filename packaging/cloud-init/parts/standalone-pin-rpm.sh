# shellcheck shell=sh
# Writes the rule of pin-rpm.sh for the default series.
sed -i '/^\[main]/a excludepkgs=@OTHERS@' /etc/dnf/dnf.conf
