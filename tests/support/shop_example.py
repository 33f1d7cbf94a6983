"""The tutorial's project, as tests copy it."""

import re
import shutil

from consul_docker_host.core.workspace import ROOT

EXAMPLE = ROOT / "docs/examples/shop"


def copy_example(project, *, consul):
    """Copy the project with this version of Consul in place of the reader's, which the tests must not fetch."""
    shutil.copytree(EXAMPLE, project)
    settings = project / "cdh.toml"
    text, count = re.subn(r'(?<=\[consul]\nversion = ")[\d.]+', consul, settings.read_text())
    assert count == 1, f"{EXAMPLE}/cdh.toml: the table [consul] does not begin with its version"
    settings.write_text(text)
