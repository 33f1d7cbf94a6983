"""Where the artefacts under test are: `./inv test` builds them beside dist/, which may have a user's own."""

import os
from pathlib import Path

from consul_docker_host.core.workspace import ROOT
from tools.runner.suites import TESTED_VARIABLE

DIST = Path(os.environ.get(TESTED_VARIABLE) or ROOT / "dist")
