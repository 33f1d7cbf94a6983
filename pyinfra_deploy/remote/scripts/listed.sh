#!/bin/sh
# listed.sh: prints ADDRESS SUITE FILE for each of apt's sources.
# shellcheck disable=SC2016 # apt's own variables
apt-get indextargets --no-release-info --format '$(SITE) $(RELEASE) $(SOURCESENTRY)' 2>/dev/null |
    sed 's/:[0-9]*$//' | sort -u
