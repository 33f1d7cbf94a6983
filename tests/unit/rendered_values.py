"""Read the values of a rendered tree back, each file by a parser of its own kind."""

import json
from pathlib import Path

from debian.deb822 import Deb822

from consul_docker_host.core.run import run
from consul_docker_host.settings.host_keys import read_host_keys
from consul_docker_host.settings.model import Settings
from host_program.settings import load_host

SOURCED = ("usr/lib/consul-docker-host/defaults",)
# Each line of these is one directive.
BY_LINE = ("etc/dnsmasq.d/", "etc/consul-docker-host/", "etc/profile.d/", "usr/lib/systemd/", "usr/lib/NetworkManager/")
BY_LINE += ("usr/lib/consul-docker-host/templates/settings", "usr/lib/consul-docker-host/templates/dnsmasq.conf")


def leaves(value, place):
    """Yield each text, number and truth value of JSON with its place."""
    if isinstance(value, dict | list):
        for key, inner in value.items() if isinstance(value, dict) else enumerate(value):
            yield from leaves(inner, (*place, key))
    else:
        yield place, str(value)


def variables(path: Path) -> dict[str, str]:
    """Return the variables that a real sh has after sourcing a file, which must neither print nor start anything."""
    result = run(["env", "-i", "/bin/sh", "-c", 'set -eua; PATH=; . "$1"; /usr/bin/env -0', "sh", str(path)])
    assert result.stderr == ""
    return dict(pair.split("=", 1) for pair in result.stdout.split("\0")[:-1])


def values_of(plan, settings):
    """Return what the files with settings say, by file and place."""
    # The file of a service has its name.
    numbers = {f"etc/consul.d/{service.name}.json": number for number, service in enumerate(settings.services)}
    found = {}
    for path in (entry.path for entry in plan.entries):
        file = plan.tree / path
        if path.endswith(".json"):
            content = json.loads(file.read_bytes())
        elif path in SOURCED:
            content = variables(file)
        elif path.endswith("/copyright"):
            content = [dict(each) for each in Deb822.iter_paragraphs(file.read_text().splitlines(keepends=True))]
        elif path.startswith(BY_LINE):
            content = file.read_text().splitlines()
        else:
            continue
        found |= leaves(content, (numbers.get(path, path),))
    return found


def host_answers(tree: Path, settings: Settings) -> dict[str, str]:
    """Fill every key of the settings file with its built-in value and return what the host's own library reads there.

    The built-in values are blanked first, so that each must come from the file.
    """
    defaults = tree / "usr/lib/consul-docker-host/defaults"
    text = (tree / "usr/lib/consul-docker-host/templates/settings").read_text()
    keys = [key.name for key in read_host_keys()]
    for key in read_host_keys():
        empty = f"\n#{key.line('')}\n"
        assert text.count(empty) == 1, f"{key.name} stands not exactly once in the file"
        text = text.replace(empty, f"\n{key.line(key.built_in(settings))}\n")
    path = tree / "etc/default/consul-docker-host"
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    assert defaults.is_file()
    host = load_host(str(tree))
    assert not host.problems, "the host complains of a value that was built in"
    assert host.lines.keys() == set(keys)
    return host.values
