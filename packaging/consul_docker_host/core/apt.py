"""Ask this machine's apt which packages it can install."""

import re

from consul_docker_host.core.run import find_program, run


def offered(*names: str) -> list[str]:
    """Return those of these packages that apt's lists have; none on a machine without apt."""
    shown = run(["apt-cache", "show", *names], check=False).stdout if find_program("apt-cache") else ""
    found = re.findall(r"^Package: (.+)", shown, re.MULTILINE)
    return [name for name in names if name in found]
