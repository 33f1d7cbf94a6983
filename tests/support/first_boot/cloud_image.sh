#!/bin/sh
# Lets cloud-init read nothing but NoCloud's directory, and keep apt's sources.
set -eu
cat >/etc/cloud/cloud.cfg.d/90-test.cfg <<END
datasource_list: [NoCloud]
ssh_genkeytypes: []
locale: false
apt: {preserve_sources_list: true}
END
