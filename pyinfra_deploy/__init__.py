"""Deploy consul-docker-host to hosts with pyinfra; pyinfra_deploy.host has the functions to call."""

import sys

from pyinfra_deploy import compat

sys.meta_path.insert(0, compat.Finder())
