"""The entry point for pyinfra's own command, which deploys to all hosts at once; `cdh deploy` deploys in waves."""

import sys
from pathlib import Path

# pyinfra runs this file by its path, once for each host; in a checkout, nothing else makes the package importable.
if (parent := str(Path(__file__).resolve().parents[1])) not in sys.path:
    sys.path.append(parent)

from pyinfra_deploy.host import consul_docker_host

consul_docker_host()
