"""Run the deploy's own process, with gevent's patches before every other import: else pyinfra's ssh would block."""

# ruff: noqa: E402 - see above
import atexit
import gc

from pyinfra_deploy.entry_points import read_once

# The imports leave next to no garbage, and what is left at the end need not be collected.
gc.set_threshold(100_000)
atexit.register(gc.freeze)
read_once()

from gevent import config, monkey

# gevent starts programs by a fork in Python, which is unsafe beside the threads of its default resolver. Only
# paramiko resolves names in this process.
config.resolver = "block"
monkey.patch_all()

import json
import sys
from pathlib import Path

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.invocation import LAUNCHER, Invocation, started_as
from pyinfra_deploy.drive import drive
from pyinfra_deploy.interruption import end_in_order, end_with_parent
from pyinfra_deploy.request import Asked

if __name__ == "__main__":
    end_in_order()
    end_with_parent()
    # As with pyinfra's own command, an inventory may import modules from the working directory.
    sys.path.append(str(Path.cwd()))
    options = json.loads(sys.argv[1])
    command, project = options.pop("command", LAUNCHER), options.pop("project", "")
    try:
        with started_as(Invocation(command=command, project=Path(project) if project else None)):
            sys.exit(drive(Asked(**options)))
    except BuildError as error:
        print(error, file=sys.stderr)
        sys.exit(1)
    except KeyboardInterrupt:
        print(f"{options['action']} interrupted; to continue, repeat the command", file=sys.stderr)
        sys.exit(130)
