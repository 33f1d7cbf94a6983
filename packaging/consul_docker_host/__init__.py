"""Builds the consul-docker-host packages, cloud-init snippets and images from one rendered tree."""

import os
import sys

if sys.platform == "win32":
    sys.exit("consul-docker-host needs Linux, not Windows\n  install and run it in WSL 2")

# pip refuses an older Python, but `invoke` in a checkout does not. Older ones must be able to parse this file.
if sys.version_info < (3, 15):  # noqa: UP036
    sys.exit(
        f"consul-docker-host needs Python 3.15 or later, but {sys.executable} is {sys.version.split()[0]}\n"
        "  run `uv python install 3.15`, and then use ./inv, or install the builder and invoke with that Python"
    )

# Under sudo, root's __pycache__ directories would keep the user from upgrading or removing the installation.
if os.geteuid() == 0 and not sys.pycache_prefix and os.stat(__path__[0]).st_uid != 0:  # noqa: PTH116 - pathlib is slow to import
    sys.dont_write_bytecode = True
