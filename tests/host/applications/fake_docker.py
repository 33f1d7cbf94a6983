"""Docker and Compose in memory, as far as an application's unit uses them. A Compose file is written as JSON."""

import hashlib
import json
import re
import shutil
import subprocess
from pathlib import Path

from host_program.applications import compose, env_file, serving, traffic, unit
from host_program.consul.api import Answer
from host_program.containers.registrar import engine, held
from host_program.system import docker


class FakeDocker:
    """The engine of one host. ``events`` has what has changed it, and ``failing`` the error for words of a command."""

    def __init__(self, monkeypatch, root):
        self.root = root
        self.containers = {}
        self.volumes = {}
        self.images = {}
        self.registry = {}
        self.events = []
        self.failing = {}
        self.unknown = []
        self.log = ""
        self.jobs = ""
        self.compose_version = "2.26.1"
        self.log_driver = "json-file"
        self.crashing = set()
        self.declared = {}
        self.during_drain = lambda: None
        monkeypatch.setattr(subprocess, "run", self._run)
        monkeypatch.setattr(docker, "ask_socket", self._list)
        monkeypatch.setattr(engine, "look_up", self._look_up)
        monkeypatch.setattr(engine, "inspect", lambda _, idents: {each: self.containers[each] for each in idents})
        monkeypatch.setattr(serving.api, "ask", lambda *_: Answer(200, {}))
        monkeypatch.setattr(traffic, "drain", self._drain)
        monkeypatch.setattr(traffic, "undrain", lambda _: self.events.append("undrain"))
        monkeypatch.setattr(unit, "GRACE_SECONDS", 0)

    def add_container(self, service, image, *, labels=None, mounts=(), project="shop"):
        """Start a container of a project."""
        name = f"{project}-{service}-1"
        status = "exited" if image in self.crashing else "running"
        self.containers[name] = {
            "Id": name,
            "Name": f"/{name}",
            "Image": self.images.get(image, ""),
            "Config": {"Image": image, "Labels": {held.PROJECT: project, held.SERVICE: service, **(labels or {})}},
            "State": {"Status": status, "ExitCode": 1, "Pid": 0, "StartedAt": "2020-01-01T00:00:00Z"},
            "Mounts": list(mounts),
        }

    def _drain(self, _application, services):
        self.events.append(f"drain {' '.join(sorted(services))}")
        self.during_drain()

    def _list(self, _host, path, **_):
        project = found[1] if (found := re.search(rf"{held.PROJECT}=(\w+)", path)) else None
        listed = (each | {"Labels": each["Config"]["Labels"]} for each in self.containers.values())
        return [each for each in listed if project in {None, each["Labels"][held.PROJECT]}]

    def _look_up(self, _host, path):
        _, kind, name = path.removesuffix("/json").split("/", 2)
        if kind == "images":
            ident = self.images.get(name, name)
            tags = [tag for tag, each in self.images.items() if each == ident]
            return {"Id": ident, "RepoTags": tags, "Config": {"Volumes": self.declared.get(ident)}} if tags else None
        return self.volumes.get(name) if kind == "volumes" else None

    def _run(self, argv, **options):
        line = " ".join(argv)
        error = next((error for words, error in self.failing.items() if words in line), "")
        if error:
            return subprocess.CompletedProcess(argv, 1, "", error)
        given = [word for word in argv[2:] if word.startswith("--")]
        words = [word for word in argv[1:] if not word.startswith("--")]
        method = getattr(self, f"_{argv[0]}_{words[0]}".replace("-", "_"), None)
        if method is None:
            self.unknown.append(line)
            return subprocess.CompletedProcess(argv, 127, "", "unknown")
        try:
            return subprocess.CompletedProcess(argv, 0, method(words[1:], given, options["input"]) or "", "")
        except LookupError as missing:
            return subprocess.CompletedProcess(argv, 1, "", missing.args[0])

    def _systemctl_list_jobs(self, *_):
        return self.jobs

    def _systemctl_show(self, *_):
        return ""

    def _docker_logs(self, *_):
        return "".join(f"{number:03} {line}\n" for number, line in enumerate(self.log.splitlines()))

    def _docker_ps(self, *_):
        return "\n".join(each["Config"]["Image"] for each in self.containers.values())

    def _docker_info(self, *_):
        return f"{self.log_driver}\n"

    def _docker_start(self, names, *_):
        self.events.append(f"start {' '.join(names)}")
        for name in names:
            self.containers[name]["State"]["Status"] = "running"

    def _docker_stop(self, names, *_):
        self.events.append(f"stop {' '.join(names)}")

    def _docker_rm(self, names, options, _text):
        self.events.append(" ".join(("rm", *options, *names)))
        for name in names:
            del self.containers[name]

    def _docker_volume(self, words, options, _text):
        assert words == ["ls"]
        return "\n".join(name for name in self.volumes if name.startswith(f"{options[-1].rpartition('=')[2]}_"))

    def _docker_image(self, words, *_):
        action, name = words
        if name not in self.images:
            raise LookupError(f"Error response from daemon: No such image: {name}")
        if action == "rm":
            self.events.append(f"remove image {name}")
            return self.images.pop(name)
        return self.images[name]

    def _docker_compose(self, words, options, text):
        if words[0] == "version":
            return self.compose_version
        values = [option.partition("=")[::2] for option in options]
        name = dict(values)["--project-name"]
        if words[0] in {"down", "stop"}:
            return self._end(name, words, options)
        directory = Path(dict(values)["--project-directory"])
        files = [text if path == "-" else Path(path).read_text() for key, path in values if key == "--file"]
        project = _resolved(name, files[0], directory)
        if words[0] == "config":
            return json.dumps(project).replace("$", "$$")
        if words[0] == "pull":
            return self._pull(project["services"][words[1]]["image"])
        assert words == ["up"]
        assert not {"--force-recreate", "--renew-anon-volumes"} & set(options)
        return self._up(project, json.loads(files[1])["services"])

    def _pull(self, image):
        if image not in self.registry:
            raise LookupError(f"manifest for {image} not found: manifest unknown")
        self.events.append(f"pull {image}")
        self.images[image] = self.registry[image]

    def _up(self, project, additions):
        for name, service in project["services"].items():
            labels = service.get("labels", {}) | additions[name]["labels"]
            former = self.containers.get(f"{project['name']}-{name}-1", {"Config": {"Labels": {}}})
            if former["Config"]["Labels"].get(compose.DIGEST) != labels[compose.DIGEST]:
                self.events.append(f"create {name}")
                mounts = self._mounts(project, name)
                self.add_container(name, service["image"], labels=labels, mounts=mounts, project=project["name"])

    def _mounts(self, project, name):
        service = project["services"][name]
        declared = self.declared.get(self.images[service["image"]], ())
        given = {target: {"type": "volume", "target": target} for target in declared}
        given |= {each["target"]: each for each in service.get("volumes", ())}
        return [self._mount(project, name, each) for each in given.values()]

    def _mount(self, project, service, given):
        mount = {"Type": given["type"], "Destination": given["target"], "RW": not given.get("read_only")}
        if given["type"] == "bind":
            return mount | {"Source": given["source"]}
        # A service keeps its anonymous volume from one container to the next.
        anonymous = hashlib.sha256(f"{project['name']} {service} {given['target']}".encode()).hexdigest()
        volume = project["volumes"][given["source"]] if "source" in given else {"name": anonymous, "external": True}
        name, options = volume["name"], volume.get("driver_opts")
        path = self.add_volume(name, "" if volume.get("external") else project["name"], options)
        return mount | {"Name": name, "Source": options["device"] if options and options.get("o") == "bind" else path}

    def add_volume(self, name, project="", options=None):
        """Create a volume, and return its directory."""
        path = self.root / "volumes" / name
        path.mkdir(parents=True, exist_ok=True)
        given = {"Labels": {held.PROJECT: project} if project else None, "Options": options}
        self.volumes.setdefault(name, {"Name": name, "Driver": "local", "Mountpoint": str(path), **given})
        return str(path)

    def _end(self, project, words, options):
        self.events.append(words[0])
        if words[0] == "down":
            self.containers = {name: each for name, each in self.containers.items() if not name.startswith(project)}
        if "--volumes" in options or "-v" in words:
            self.volumes.clear()
            shutil.rmtree(self.root / "volumes")


def _resolved(name, text, directory):
    """Return a project as `compose config` prints it."""
    env = directory / ".env"
    values = {each.name: each.value for each in env_file.entries(env.read_text() if env.exists() else "")}

    def value_of(found):
        if found[1] not in values and found[2] is None:
            raise LookupError(f"required variable {found[1]} is missing a value")
        return json.dumps(values.get(found[1], found[2]))[1:-1]

    project = json.loads(re.sub(r"\$\{(\w+)(?::-(.*?))?\}", value_of, text).replace('"./', f'"{directory}/'))
    project["name"] = name
    for key, volume in project.get("volumes", {}).items():
        volume.setdefault("name", f"{name}_{key}")
    for service in project["services"].values():
        environment = {key: value or values.get(key) for key, value in service.get("environment", {}).items()}
        for path in service.pop("env_file", ()):
            environment |= {each.name: each.value for each in env_file.entries(Path(path).read_text())}
        service["environment"] = environment
    return project
