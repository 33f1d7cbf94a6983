"""Builds the consul-docker-host packages, cloud-init snippets and images from one rendered tree."""

import os
import sys
from importlib.machinery import ModuleSpec

# Under sudo, root's __pycache__ directories would keep the user from upgrading or removing the installation.
if os.geteuid() == 0 and os.stat(__path__[0]).st_uid != 0:  # noqa: PTH116 - pathlib is slow to import
    sys.dont_write_bytecode = True


class _FormerNames:
    """Lets compat.py find modules that have moved; it is asked last, so only for a name that does not exist."""

    @staticmethod
    def find_spec(name: str, *_: object) -> ModuleSpec | None:
        if not name.startswith(f"{__name__}."):
            return None
        from consul_docker_host.compat import find  # noqa: PLC0415

        return find(name)


sys.meta_path.append(_FormerNames)
