"""Shell commands that ask a host one thing as the deploy does."""

import json
import shlex

from pyinfra_deploy.remote import script
from pyinfra_deploy.remote.agent import replies_in

ENV_FILE = script.HOST_PROGRAM / "applications/env_file.py"


def reading(function, *arguments):
    """Return the command that runs one function of observe.sh."""
    functions = script.text_of("observe.sh").partition("\nseparator=")[0]
    return shlex.join(["sh", "-c", f'{functions}\n"$@"', "observe.sh", function, *arguments])


def reading_applications():
    return reading("read_by_python", script.text_of("applications.py"), ENV_FILE.read_text())


def agent_value(run, action, *arguments):
    """Return the value of the agent's reply; ``run`` returns the output of a command on the host."""
    requests = json.dumps([{"action": action, "arguments": arguments}])
    return replies_in(run(reading("read_agent", script.text_of("agent.py"), requests)).strip())[0].value
