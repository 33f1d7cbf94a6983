"""Builds the consul-docker-host packages, cloud-init snippets and images from one rendered tree."""

import os
import sys

if sys.platform == "win32":
    sys.exit("consul-docker-host needs Linux, not Windows\n  install and run it in WSL 2")

# Under sudo, root's __pycache__ directories would keep the user from upgrading or removing the installation.
if os.geteuid() == 0 and not sys.pycache_prefix and os.stat(__path__[0]).st_uid != 0:  # noqa: PTH116 - pathlib is slow to import
    sys.dont_write_bytecode = True
