# shellcheck shell=sh
# Writes the rule of pin-deb.sh for the default series, and installs that Consul.
printf 'Package: consul\nPin: version %s\nPin-Priority: %s\n\n' \
    '/^@MAJOR@[.]@MINOR@([.+-]|$)/' 990 '*' -1 >/etc/apt/preferences.d/consul.pref
add consul
