"""Fill the storage of the fake Docker's containers, and run printed remedies in a real shell."""

import json
import re
import subprocess
from pathlib import Path

import pytest

from host_program.applications.compose import StartError

# The test stops and starts the application itself.
STAND_INS = """
systemctl() { :; }
docker() {
    case "$1 $2" in
        "volume inspect") echo "$VOLUMES/$5" ;;
        "volume rm") rm -r "$VOLUMES/$3" ;;
        "volume create" | "compose --project-name") ;;
        *) return 127 ;;
    esac
}
consul-docker-host() { :; }
"""


def path_in(docker, container="shop-web-1", target="/rows"):
    return Path(
        next(each["Source"] for each in docker.containers[container]["Mounts"] if each["Destination"] == target)
    )


def fill(docker, *where, name="row", text="order 1"):
    path = path_in(docker, *where) / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def refusal(docker, start):
    """Return the error of a start, which must have left the containers alone."""
    before = json.dumps(docker.containers)
    docker.events.clear()
    with pytest.raises(StartError) as caught:
        start()
    assert [each for each in docker.events if not each.startswith("pull")] == []
    assert json.dumps(docker.containers) == before
    return caught.value


def run(docker, commands, prelude=""):
    """Run commands, and return their exit status."""
    for project, name in re.findall(r"docker volume create (?:--label \S+=(\S+) --label \S+ )?(\S+)", commands):
        docker.add_volume(name, project)
    script = f"VOLUMES={docker.root}/volumes\n{STAND_INS}{prelude}\n{commands}"
    # The fake Docker has replaced subprocess.run.
    return subprocess.call(["bash", "-c", script])


def commands_of(remedy, purpose):
    """Return the commands that a remedy has for a purpose, which is a pattern; empty if it has none."""
    found = re.search(f"{purpose}: ([^;]+)", remedy)
    return found[1] if found else ""


def follow(docker, remedy):
    """Run the commands with which a refusal brings the data to its new storage."""
    commands = commands_of(remedy, r"to \w+ the data")
    assert commands, remedy
    assert run(docker, commands) == 0
