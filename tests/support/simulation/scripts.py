"""What the scripts of pyinfra_deploy/remote/scripts/ do and print on a fake host."""

import base64
import functools
import json
import re
import shlex
from dataclasses import dataclass
from pathlib import PurePath

from tests.support.simulation.agent import Agent
from tests.support.simulation.builds import PACKAGE, RPM, sha256
from tests.support.simulation.check import check_of
from tests.support.simulation.cluster import Cluster
from tests.support.simulation.host import PAST_SECRETS, RECORDS, SECRETS, Host
from tests.support.simulation.world import World

# An interruption before any other script leaves the hosts as one before the next of these does.
STEPS = {
    *("make-room.sh", "install.sh", "remove.sh", "enter.sh", "apply.sh", "healthy.py"),
    *("write.sh", "settings-write.sh", "private-write.sh", "releases-write.sh"),
    *("programs-install.sh", "new-docker.sh"),
}


class ScriptError(Exception):
    """A script exits with 1, and prints this on its standard error."""


@dataclass
class Scripts:
    """Each method is the script, program or function of observe.sh of its name."""

    world: World
    host: Host
    stdin: bytes

    @property
    def cluster(self) -> Cluster:
        return self.world.cluster_of(self.host)

    def run(self, name: str, *arguments: str) -> bytes:
        method = getattr(self, name.replace("-", "_").replace(".", "_"), None)
        if method is None:
            raise NotImplementedError(f"the fake host does not know the command {name}")
        if name in STEPS:
            self.world.trace.step(self.host, name)
        output = method(*arguments) or b""
        if isinstance(output, list):
            output = "\n".join(output)
        return output if isinstance(output, bytes) else output.removesuffix("\n").encode() + b"\n"

    # Programs

    def id(self, _option):
        return "0"

    def cat(self, direction, path):
        return self.host.write(path, self.stdin) if direction == ">" else self._content(path)

    def rm(self, _option, *paths):
        for path in paths:
            self.host.files.pop(path, None)

    def if_python_sh(self, name, *arguments):
        return self.run(name, *arguments)

    read_by_python = if_python_sh

    def observe_sh(self, *members):
        calls = map(_words_of, members)
        return json.dumps({name: self.run(*call).decode().rstrip("\n") for name, *call in calls})

    # Files

    def read_text(self, path):
        return self.host.read(path)

    def settings_write_sh(self, path, digest):
        self.host.write(path, _verified(self.stdin, digest))

    def write_sh(self, path, _mode, _owner, digest):
        self.host.write(path, _verified(self.stdin, digest))

    def private_write_sh(self, path, _owner):
        digest, _, content = self.stdin.partition(b"\n")
        self.host.write(path, _verified(content, digest.decode()))
        self.host.written_at[path] = int(self.world.now)

    def private_state_sh(self):
        wanted = map(str.split, self.stdin.decode().splitlines())
        return ["asked", *(path for digest, path in wanted if sha256(self.host.files.get(path, b"")) != digest)]

    def unset_sh(self, path, *names):
        return [name for name in names if name not in self.host.variables(path)]

    def read_files(self, *_paths):
        """Print nothing, because no inventory names a secret of Consul or a repository."""

    def read_group(self, name):
        return self.host.consul and name

    def free_space_sh(self, _directory, _kib):
        """Succeed, because the disk is never full."""

    def make_room_sh(self, directory, _kib):
        self.rm("-f", *self.host.files_in(f"{directory}/"))

    def received_sh(self, path, digest):
        _verified(self._content(path), digest)

    def read_releases(self, directory):
        names = sorted(path.rpartition("/")[2] for path in self.host.files_in(directory))
        return [f"{self.host.installed_at} {' '.join(names) or '*'}", self.host.read(f"{directory}/history.json")]

    def releases_write_sh(self, directory, digest, package="", name=""):
        if package:
            self.host.write(f"{directory}/{name}", self._content(package))
        self.host.write(f"{directory}/history.json", _verified(self.stdin, digest))
        kept = [path for path in self.host.files_in(directory) if path.endswith((".deb", ".rpm"))]
        self.rm("-f", *(path for path in kept if path.rpartition("/")[2].encode() not in self.stdin))

    def _content(self, path):
        if path not in self.host.files:
            raise ScriptError(f"{path}: No such file or directory")
        return self.host.files[path]

    # Packages

    def read_installed(self, _manager, package):
        host = self.host
        if package == PACKAGE and host.is_partial:
            return [host.family, f"partial {host.version}"]
        return [host.family, {PACKAGE: host.package_version, "consul": host.consul}[package]]

    def read_old_package(self):
        """Print nothing, because every build is of this release."""

    def read_content(self, _package):
        build = self.host.build
        if build and self.host.family == RPM:
            return f"rpm {sha256(build.rpm_header)}"
        return build and f"deb {sha256(build.md5sums.encode())}"

    content_sh = read_content

    def digests_sh(self, family, _package):
        build = self.host.build
        return build and (build.sha256sums if family == RPM else build.md5sums)

    def read_pin(self):
        return self.host.pin

    def pin_sh(self, _family, version):
        self.host.pin = version

    def consul_sh(self):
        return ["asked", self.host.consul.partition("-")[0]] if self.host.consul else "asked"

    def read_compose(self):
        return self.host.programs == {"docker"} and "missing"

    def read_programs(self):
        host = self.host
        found = {
            "engine": host.programs & {"docker", "podman"},
            "docker": "docker" in host.programs,
            "consul": host.consul,
            "new-docker": host.has_new_docker,
        }
        return list(filter(found.get, found))

    def programs_plan_sh(self, _family, url, _version, *programs):
        if "compose" in programs and "podman" in self.host.programs:
            return "refused the applications need Docker and its command, but this host has another engine"
        return "consul" in programs and [f"repository {url}", "package gpg"]

    def programs_install_sh(self, url, version, _keys, *programs):
        """Install from a repository that has only Consul 1.14.11."""
        if "consul" in programs:
            if version not in {"1.14", "1.14.11"}:
                raise ScriptError(f"{url} has no Consul {version}; build with a consul.version that it has: 1.14.11")
            self.host.consul = "1.14.11-1"
            self.host.pin = version
        self.host.has_new_docker |= "docker" in programs
        self.host.programs |= set(programs) - {"consul"}

    def key_state_sh(self, _deb_url, _rpm_url, keys, *_verify):
        return self.host.consul_key not in {"", keys} and "outdated /usr/share/keyrings/hashicorp-archive-keyring.gpg"

    def read_key_state(self, *arguments):
        return self.key_state_sh(*arguments)

    def key_renew_sh(self, _deb_url, _rpm_url, keys):
        self.host.consul_key = keys

    def new_docker_sh(self):
        self.host.has_new_docker = False
        self.host.postponed = "postponed" if self.host.postponed == "postponed" else ""

    def missing_sh(self, _family, *packages):
        return list(packages)

    def available_sh(self, _family, package):
        raise ScriptError(f"no repository of this host has the extra package {package}")

    def removals_sh(self, _family, *targets):
        conflicts = self.host.conflicts_with(targets)
        return [" ".join(("removes", name, *programs)) for name, programs in conflicts.items()]

    def _remove_conflicting(self, arguments):
        allowed = arguments[0].partition("--may-remove=")[2].split(",")
        conflicts = self.host.conflicts_with(arguments)
        if any(programs and name not in allowed for name, programs in conflicts.items()):
            raise ScriptError("not installed, because that would remove the container engine or Consul")
        for name in conflicts:
            del self.host.conflicting[name]

    def install_sh(self, _family, *arguments):
        host = self.host
        self._remove_conflicting(arguments)
        content = self._content(arguments[-1])
        host.configure_pending()
        if arguments[-1].rpartition("/")[2].startswith("consul"):
            host.consul = content.decode()
            host.restart_agent()
            self.cluster.elect(resigning=host)
            return
        host.install(self.world.builds[content], self.world.now)
        if host.shipped and "--without-compose" not in arguments:
            host.programs.add("compose")
        # rpm finishes its transaction before it heeds a signal.
        if host.family != RPM:
            self.world.trace.step(host, "postinst")
        if "--only-applications" in arguments:
            host.is_partial = False
        host.configure_pending()

    def remove_sh(self, _family, _action, _package):
        """Stop the applications. Their volumes, Consul and the membership stay."""
        self.host.build = None
        self.host.had = ()
        self.host.is_partial = False
        self.host.apply()
        self.rm("-f", *self.host.files_in(RECORDS))

    def left_sh(self):
        return [*(["consul "] if self.host.consul else []), "dockerd "]

    # Consul

    def agent_sh(self, _program):
        return self.read_agent(_program, self.stdin)

    def read_agent(self, _program, requests):
        agent = Agent(self.host, self.cluster)
        calls = ((each["action"].replace("-", "_"), each.get("arguments", ())) for each in json.loads(requests))
        return self.host.build and json.dumps([getattr(agent, action)(*arguments) for action, arguments in calls])

    def read_member(self, _directory):
        record = json.dumps({"role": self.host.role, "datacenter": "dc1"})
        return self.host.role and [self.cluster.ca_digest, "complete", record]

    def read_signs(self):
        return (self.host.role or (self.host.build and self.host.consul)) and "runs Consul"

    def read_server(self):
        return self.host.role == "server" and "server"

    def token_sh(self, *options):
        if self.host.role != "server" or not self.cluster.leader:
            return ""
        self.host.tokens += 1
        return f"{'server' if '--server' in options else 'client'}-{self.host.cluster}"

    def enter_sh(self, _directory, action, *_source):
        token = f"server-{self.world.new_cluster().ca_digest}" if action == "init" else self.stdin.decode().strip()
        role, _, digest = token.partition("-")
        if not role:
            raise ScriptError("the join token is empty")
        self.world.clusters[digest].join(self.host, role)
        self.host.apply()

    def read_agent_start(self):
        return ["ActiveState=active", f"InvocationID={self.host.agent_starts}"]

    # Applications

    def read_unapplied(self, mark, *paths):
        return sorted(self.host.unapplied.intersection(paths)) if self.host.build else [mark]

    def apply_sh(self, _mark, *_options):
        self.host.apply()
        if problem := self.host.key_problem():
            raise ScriptError(problem)
        self.host.unapplied.clear()

    def read_check(self):
        return self.host.build and json.dumps(check_of(self.host, self.cluster))

    def healthy_py(self, seconds, may, must, _pull):
        if not self.host.build:
            raise ScriptError("check: gives no answer -> consul-docker-host check")
        check = check_of(self.host, self.cluster)
        spared = set(json.loads(may))
        bad = [
            f"{line['name']}: {line['text']} -> {line['remedy']}"
            for line in check["links"]
            if (line["state"] == "broken" and spared.isdisjoint({line["name"], "{code}:{application}".format(**line)}))
            or (line["state"] != "ok" and line["name"] in json.loads(must))
        ]
        self.world.now += int(seconds) if bad else 1
        if bad:
            raise ScriptError("\n".join(bad))
        return json.dumps(check)

    def applications_py(self, _source):
        host = self.host
        answer = {
            "resumable": self.host.resumable(),
            "started": sorted(host.containers),
            "data": {name: [f"volume {name}_data"] for name in sorted(host.volumes)},
            "filled": {PurePath(path).stem: self._filled(path) for path in host.files_in(SECRETS)},
            "index": host.build.index if host.build else [],
            "built_in": host.build.built_in if host.build else {},
        }
        paths = (*host.files_in(SECRETS), *host.files_in(PAST_SECRETS))
        answer["past"] = {name: self._past_secrets(name) for name in {PurePath(path).stem for path in paths}}
        return json.dumps(answer)

    def _filled(self, path):
        return sorted(key for key, value in self.host.variables(path).items() if value)

    def _past_secrets(self, name):
        text = self.host.read(f"{PAST_SECRETS}{name}.json")
        found = re.search(r'"salt": ?"([0-9a-f]{32})"', text)
        salt = found[1] if found else sha256(f"{self.host.name} {name} {self.world.now}".encode())[:32]
        path = f"{SECRETS}{name}.env"
        digests = {key: sha256(value.encode()) for key, value in self.host.variables(path).items()}
        time = self.host.written_at.get(path, 0)
        held = {key: (sha256(f"{salt}{digest}".encode()), time) for key, digest in digests.items()}
        return {"text": text, "salt": salt, "held": held}

    def pull_py(self, _seconds):
        missing = []
        for name, project in json.loads(self.stdin).items():
            image = json.loads(base64.b64decode(project["files"]["compose.yaml"]))["services"]["main"]["image"]
            if image in self.host.gone_images and "compose" in self.host.programs:
                missing.append({"application": name, "image": image, "reason": "manifest unknown"})
        return json.dumps(missing)

    def images_sh(self):
        images = {name: each.application.image for name, each in self.host.containers.items()}
        return [f"container {name} {image} sha256:{sha256(image.encode())}" for name, image in images.items()]


_words_of = functools.lru_cache(maxsize=256)(shlex.split)


def _verified(content: bytes, digest: str) -> bytes:
    if sha256(content) != digest:
        raise ScriptError("sha256sum: WARNING: 1 computed checksum did NOT match")
    return content
