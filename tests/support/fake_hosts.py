"""Let pyinfra's fake hosts answer observe.sh: each of its functions takes the response that matches its call."""

import hashlib
import json
import shlex

from pyinfra.connectors.fake import FakeConnector
from pyinfra.connectors.util import CommandOutput, OutputLine

_look_up = FakeConnector._lookup_response
# These stand in for a host without responses.
DEFAULTS = {"read_installed": "deb", "read_releases": "0 *"}
_answers = {}


def answer(monkeypatch, function, produce):
    """Let a function of observe.sh print what ``produce`` returns at that moment."""
    monkeypatch.setitem(_answers, function, produce)


def holding(application, text):
    """Return what applications.py prints of a host that has this secrets file."""
    salt = "5" * 32
    values = (line.partition("=") for line in text.splitlines())
    digests = {name: hashlib.sha256(value.encode()).hexdigest() for name, _, value in values}
    held = {name: [hashlib.sha256(f"{salt}{digest}".encode()).hexdigest(), 0] for name, digest in digests.items()}
    return {"filled": {application: list(held)}, "past": {application: {"text": "", "salt": salt, "held": held}}}


def respond(connector, command):
    words = shlex.split(command) if "# observe.sh " in command else []
    if not words:
        return _look_up(connector, command)
    document = {}
    for member in words[4:]:
        name, function, *arguments = shlex.split(member)
        is_ok, output = _look_up(connector, shlex.join([function, *arguments]))
        if not is_ok:
            return is_ok, output
        document[name] = _answers[function]() if function in _answers else output.stdout or DEFAULTS.get(function, "")
    return True, CommandOutput([OutputLine("stdout", json.dumps(document))])


FakeConnector._lookup_response = respond
