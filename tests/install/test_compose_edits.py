"""After an update a host runs what a new host runs, or `check` says how it differs; other containers keep running.

One package has an application for each edit. One host gets both versions. The other one first runs both with plain
Compose, without the package, and then gets only the second version.
"""

import json
import re
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import pytest

from tests.install import compose_kit
from tests.install.compose_edits import EDITS, ENV
from tests.install.compose_kit import SECRETS, lines_of
from tests.support.packages import NAME, wait_for_consul

pytestmark = [pytest.mark.long, pytest.mark.only_on("debian-13"), pytest.mark.timeout(2400)]
# Like most programs it reads its files once, at its start.
PROGRAM = b"""#!/bin/sh
trap exit TERM
echo started
for file in $(find /conf /run/secrets -type f 2>/dev/null | sort); do echo "$file: $(cat "$file")"; done
httpd -p 80 -h /
sleep 3600 &
wait
"""
# Docker's own pools have 31 networks.
POOLS = '{"default-address-pools": [{"base": "10.200.0.0/16", "size": 26}]}'
# A new file takes the place of the former one, as with an editor or `install`.
WRITE = """
import json, os
os.umask(0o077)
for path, text in json.load(open("/var/tmp/files.json")).items():
    os.makedirs(os.path.dirname(path), exist_ok=True)
    if os.path.exists(path):
        if open(path).read() == text:
            continue
        os.unlink(path)
    if text is not None:
        open(path, "w").write(text)
"""
OBSERVE = """
import json, subprocess, sys
def ask(*words): return subprocess.run(words, capture_output=True, text=True, check=True).stdout
def every(kind, *words):
    return json.loads(ask("docker", kind, "inspect", *ask("docker", kind, "ls", "-q", *words).split()))
containers = every("container", "--all", *sys.argv[1:])
for each in containers:
    each["Read"] = ask("docker", "logs", each["Id"]).rpartition("started")[2].strip()
print(json.dumps([containers, every("network"), every("volume")]))
"""
OWN_LABELS = ("com.docker.compose.", f"{NAME}.")


@dataclass
class Outcome:
    """The two hosts, and the containers that stayed: with the package, and with plain Compose."""

    updated: object
    fresh: object
    stayed: set
    stayed_plainly: set


def write_on(host, files):
    host.put("/var/tmp/files.json", json.dumps(files))
    host.run(["python3", "-c", WRITE])


def all_files(*, is_edited):
    """Return the files of the package, and those of a host."""
    package, own = {}, {}
    for name, edit in EDITS.items():
        for path, text in edit.project(name, is_edited=is_edited).items():
            if path == ENV or path.startswith("/"):
                own[f"{SECRETS}/{name}.env" if path == ENV else path] = text
            else:
                package[f"{name}/{path}"] = text
    return package, own


def starts(host):
    """Return each running container with what changes when it is replaced or restarted."""
    listed = host.output("docker ps -q | xargs docker inspect --format '{{.Name}} {{.Id}} {{.State.StartedAt}}'")
    return {tuple(line.lstrip("/").split(" ", 1)) for line in listed.splitlines()}


def run_plainly(host):
    """Run both versions with plain Compose, remove all again, and return the containers that have stayed."""
    each_project = "ls /srv | xargs -P2 -I@ sh -c 'cd /srv/@ && docker compose {} </dev/null'"
    seen = []
    for is_edited in (False, True):
        for name, edit in EDITS.items():
            files = edit.project(name, is_edited=is_edited)
            write_on(host, {path if path[0] == "/" else f"/srv/{name}/{path}": text for path, text in files.items()})
        host.run(each_project.format("up --detach --remove-orphans"), seconds=600)
        seen.append(starts(host))
    host.run(
        "docker ps -aq | xargs docker rm --force && docker network prune -f && docker volume rm $(docker volume ls -q)",
        seconds=300,
    )
    return {name for name, _ in seen[0] & seen[1]}


def install(host, package, own):
    write_on(host, own)
    compose_kit.install(host, package)
    wait_for_consul(host)
    settle(host)


def settle(host):
    is_idle = f"! systemctl list-units --no-legend '{NAME}-application@*' | grep -v ' exited '"
    # The applications start one after the other.
    host.wait_until(is_idle, 15 * len(EDITS), what="the units of all applications have ended")


@pytest.fixture(scope="module")
def versions(tmp_path_factory):
    """Give each version's package, and the files that a host has for it."""
    project, built = tmp_path_factory.mktemp("project"), []
    for version, is_edited in (("1.0.0", False), ("2.0.0", True)):
        files, own = all_files(is_edited=is_edited)
        compose_kit.write_files(project, files)
        package = compose_kit.build(project, version, EDITS)
        built.append((package.rename(project / package.name), own))
    return built


@pytest.fixture(scope="module", params=["debian", pytest.param("newest", marks=pytest.mark.needs("micromamba"))])
def outcome(request, lab, upstream, installer, versions):
    def update(host):
        install(host, *versions[0])
        before = starts(host)
        install(host, *versions[1])
        return {name for name, _ in before & starts(host)}

    def start_anew(host):
        stayed = run_plainly(host)
        install(host, *versions[1])
        return stayed

    with (
        compose_kit.host_with_docker(lab, upstream, installer, "updated", PROGRAM) as updated,
        compose_kit.host_with_docker(lab, upstream, installer, "fresh", PROGRAM) as fresh,
        ThreadPoolExecutor() as pool,
    ):
        for host in (updated, fresh):
            compose_kit.use_compose(host, request.param)
            compose_kit.load_image(host, "app:2", PROGRAM)
            host.run(f"mkdir -p /etc/docker && echo '{POOLS}' >/etc/docker/daemon.json && systemctl restart docker")
        ours, plain = pool.submit(update, updated), pool.submit(start_anew, fresh)
        yield Outcome(updated, fresh, ours.result(), plain.result())


def observe(host, only=""):
    """Return by application what its containers are made of, what they have read, and its names in DNS."""
    chosen = f"--filter=label=com.docker.compose.project{only and '='}{only}"
    containers, networks, volumes = json.loads(host.output(["python3", "-c", OBSERVE, chosen]))
    networks, volumes = ({each["Name"]: each for each in listed} for listed in (networks, volumes))
    found = {name: {} for name in EDITS}
    for each in containers:
        config, attached = each["Config"], each["NetworkSettings"]["Networks"]
        labels = {key: value for key, value in config["Labels"].items() if not key.startswith(OWN_LABELS)}
        mounts = sorted(each["Mounts"], key=lambda mount: mount["Destination"])
        found[config["Labels"]["com.docker.compose.project"]][each["Name"]] = {
            "state": (each["State"]["Status"], each["State"]["ExitCode"]),
            "config": config | {"Hostname": "", "Labels": labels, "Env": sorted(config["Env"] or ())},
            "host": {key: value for key, value in each["HostConfig"].items() if key not in {"Binds", "NetworkMode"}},
            "mounts": [(mount, volumes.get(mount.get("Name"), {}).get("Options")) for mount in mounts],
            "networks": {
                name: network_of(networks[name], set(own["Aliases"] or ()), each) for name, own in attached.items()
            },
            "read": each["Read"],
        }
    for service in json.loads(host.output("curl -sf 169.254.1.1:8500/v1/catalog/services")).keys() - {"consul"}:
        name = max((name for name in EDITS if service.startswith(name)), key=len)
        found[name][service] = len(host.output(f"dig +short SRV {service}.service.consul").splitlines())
    return found


def network_of(network, aliases, container):
    # Docker chooses a subnet from its pool where the project names none.
    subnets = [each["Subnet"] for each in network["IPAM"]["Config"] or () if not each["Subnet"].startswith("10.200.")]
    return subnets, network["Internal"], network["Options"], aliases - {container["Id"][:12]}


@pytest.fixture(scope="module")
def seen(outcome):
    return observe(outcome.updated), observe(outcome.fresh), lines_of(outcome.updated), lines_of(outcome.fresh)


def own_lines(lines, name):
    return [each for each in lines if each["text"].startswith(f"{name}: ")]


@pytest.mark.parametrize("name", EDITS)
def test_only_containers_with_changed_inputs_are_replaced(outcome, name):
    ours, plain = (
        {each for each in stayed if re.fullmatch(rf"{name}-[a-z]+-\d", each)}
        for stayed in (outcome.stayed, outcome.stayed_plainly)
    )
    assert ours == plain - {f"{name}-{service}-1" for service in EDITS[name].unnoticed}


@pytest.mark.parametrize("name", EDITS)
def test_an_updated_host_equals_a_new_one_or_check_has_a_remedy_that_makes_it_so(outcome, seen, name):
    updated, fresh, lines, fresh_lines = seen
    assert [each["state"] for each in own_lines(fresh_lines, name)] == ["ok"]
    assert ("/conf" in EDITS[name].before or "secrets" in EDITS[name].before) == bool(
        fresh[name][f"/{name}-web-1"]["read"]
    )
    assert any(value in {1, 2} for value in fresh[name].values() if isinstance(value, int)), "it is in DNS"
    if EDITS[name].reported and updated[name] != fresh[name]:
        (line,) = own_lines(lines, name)
        assert (line["state"], EDITS[name].reported in line["text"]) == ("warn", True)
        if "the volume" in line["text"]:
            # Only a release can give a volume another name, and no command may delete its data.
            assert line["remedy"].endswith("give the volume another name there")
            return
        outcome.updated.run(line["remedy"].rpartition(": ")[2], seconds=120)
        outcome.updated.wait_until(lambda: own_lines(lines_of(outcome.updated), name)[-1]["state"] == "ok", 30)
        updated, lines = observe(outcome.updated, name), lines_of(outcome.updated)
    assert updated[name] == fresh[name]
    assert [(each["state"], each["text"]) for each in own_lines(lines, name)] == [("ok", f"{name}: serves")]
