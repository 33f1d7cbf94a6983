"""Builds the consul-docker-host packages, cloud-init snippets and images from one rendered tree."""

import os
import sys
from collections.abc import Sequence
from importlib.machinery import ModuleSpec, PathFinder

if sys.platform == "win32":
    sys.exit("consul-docker-host needs Linux, not Windows\n  install and run it in WSL 2")

# Under sudo, root's __pycache__ directories would keep the user from upgrading or removing the installation.
if os.geteuid() == 0 and not sys.pycache_prefix and os.stat(__path__[0]).st_uid != 0:  # noqa: PTH116 - pathlib is slow to import
    sys.dont_write_bytecode = True


class _FormerNames:
    """Lets compat/ supply the modules, names and arguments of earlier releases."""

    @staticmethod
    def find_spec(name: str, path: Sequence[str] | None = None, *_: object) -> ModuleSpec | None:
        if not name.startswith(f"{__name__}.") or name == f"{__name__}.compat":
            return None
        from consul_docker_host.compat import find  # noqa: PLC0415

        return find(name, path)


# After the hooks of other programs, such as pytest's, which rewrites the assertions of its plug-ins.
sys.meta_path.insert(sys.meta_path.index(PathFinder), _FormerNames)
