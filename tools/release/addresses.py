"""Refuse a release while the maintainer, the homepage or the repository's address is a placeholder."""

import re
import tomllib

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace

ADDRESSES = {
    ("package", "maintainer"): "NAME <MAIL>",
    ("package", "homepage"): "https://github.com/OWNER/REPOSITORY",
    ("repository", "url"): "https://OWNER.github.io/REPOSITORY",
}
# The names of RFC 2606, at the end of a host's name.
PLACEHOLDER = re.compile(r"[.@/](?:example(?:\.(?:com|net|org))?|invalid|localhost|test)(?:[/:>]|$)", re.IGNORECASE)


def check_addresses(work: Workspace) -> str:
    """Return the homepage; BuildError names the placeholders, which would stay in published packages for good."""
    settings = tomllib.loads((work.packaging / "settings.toml").read_text())
    wrong = [(section, key) for section, key in ADDRESSES if _is_placeholder(settings.get(section, {}).get(key, ""))]
    if wrong:
        edits = [
            f"""sed -i 's|^{key} = .*|{key} = "{ADDRESSES[section, key]}"|' packaging/settings.toml"""
            for section, key in wrong
        ]
        hint = "\n".join([*edits, "./inv docs", "./inv test.unit --args=--rewrite-golden"])
        raise BuildError(f"packaging/settings.toml: placeholders in {', '.join(map('.'.join, wrong))}", hint=hint)
    return str(settings["package"]["homepage"])


def _is_placeholder(address: str) -> bool:
    without_path = re.sub(r"(://[^/]*)/.*", r"\1", address)
    is_unfilled = re.search(r"\b(MAIL|OWNER|REPOSITORY)\b", address) is not None
    return not address or is_unfilled or PLACEHOLDER.search(without_path) is not None
