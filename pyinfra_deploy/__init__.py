"""Deploy consul-docker-host to hosts with pyinfra; pyinfra_deploy.host has the functions to call."""

import sys
from pathlib import Path

# In a checkout, the builder is in a directory that pyinfra's own command does not search.
_SOURCES = Path(__file__).absolute().parents[1] / "packaging"
if (_SOURCES / "consul_docker_host").is_dir() and str(_SOURCES) not in sys.path:
    sys.path.append(str(_SOURCES))
