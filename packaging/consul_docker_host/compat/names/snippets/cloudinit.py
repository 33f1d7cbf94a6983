"""The comments in the snippets of 0.1.0."""

PACKAGE_NOTE = """# PACKAGE_URL is a directory of a web server or bucket that holds the packages named below.
"""
REPOSITORY_NOTE = """# A settings file with `defer: true` is written after the package is installed: then add
# `consul-docker-host apply` to your runcmd.
#
# Consul comes from HashiCorp's own repository, https://www.hashicorp.com/official-packaging-guide.
# Add `consul` to `packages`, and two files to `write_files`: HashiCorp's key from
# https://apt.releases.hashicorp.com/gpg as /usr/share/keyrings/hashicorp-archive-keyring.asc,
# and these lines as /etc/apt/sources.list.d/hashicorp.sources
#   Types: deb
#   URIs: https://apt.releases.hashicorp.com
#   Suites: bookworm
#   Components: main
#   Signed-By: /usr/share/keyrings/hashicorp-archive-keyring.asc
"""
