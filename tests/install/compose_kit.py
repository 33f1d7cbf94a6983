"""A host with Docker and Compose, and the project from which its packages with applications are built."""

import json
import shutil
import sys
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.images import put_file
from tests.support.containers import application
from tests.support.containers.settled import ready_image
from tests.support.machines.hosts import image_tar
from tests.support.packages import FORMER_SERVER_SETTINGS, NAME, SERVER_SETTINGS
from tests.support.programs import conda

COPIES = f"/var/lib/{NAME}-applications"
SECRETS = f"/etc/{NAME}/applications"
# An instance on another host, without which ours would be the last one and never be drained.
ELSEWHERE = {"Node": "other", "Address": "192.0.2.9", "Service": {"Service": "web", "Port": 8080}}
PROGRAMS = ("cat", "find", "httpd", "id", "mkdir", "nslookup", "sh", "sleep", "sort", "test")
COMPOSES = ("debian", "newest")


@contextmanager
def host_with_docker(lab, upstream, installer, name, program, setting="APPLICATIONS=all", *, is_former=False):
    """Give a host without the package, which will be a cluster of one, with the image `app` of this program.

    With ``is_former``, its settings suit a released package, which knows no OPEN_GOSSIP.
    """
    server = FORMER_SERVER_SETTINGS if is_former else SERVER_SETTINGS
    image = ready_image(lab, application.engine_image(lab, "docker"), "application-docker", installer)
    with lab.host(image, name=name, resolv_conf=upstream.resolv_conf) as host:
        load_image(host, "app", program)
        host.put(f"/etc/default/{NAME}", f"{server}CONSUL_ACCESS=full\nDRAIN_SECONDS=1\n{setting}\n")
        yield host


def load_image(host, tag, program, *changes):
    """Give a host an image that differs from those of other tags, and has the same layers on every host."""
    files = {"bin/busybox": Path(str(shutil.which("busybox"))).read_bytes(), "bin/app": program, "tag": tag.encode()}
    host.put("/var/tmp/app.tar", image_tar(files, links={f"bin/{name}": "busybox" for name in PROGRAMS}))
    options = [f"--change={each}" for each in ('CMD ["/bin/sh", "/bin/app"]', *changes)]
    host.run(["docker", "import", *options, "/var/tmp/app.tar", tag])


def use_compose(host, which):
    """Let `docker compose` be one of COMPOSES."""
    if which == "newest":
        host.run("mkdir -p /usr/local/lib/docker/cli-plugins")
        put_file(host.container, "/usr/local/lib/docker/cli-plugins/docker-compose", conda.COMPOSE.path())
        host.run("chmod 755 /usr/local/lib/docker/cli-plugins/docker-compose")
    assert ("2.26" in host.output("docker compose version")) == (which == "debian")


def stop_retries(host):
    """Keep systemd from repeating a failed start, which could read a changed file before `apply` does."""
    folder = f"/run/systemd/system/{NAME}-application@.service.d"
    host.run(f"mkdir -p {folder} && printf '[Service]\\nRestartSec=1h\\n' >{folder}/retries.conf")
    host.run("systemctl daemon-reload")


def write_files(top, files):
    """Write files below a directory; None removes one."""
    for name, text in files.items():
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        (top / name).unlink(missing_ok=True) if text is None else (top / name).write_text(text)


def build(project, version, names, settings="", source=ROOT):
    """Build the deb with the builder in ``source``. A name may be followed by a line with further keys."""
    tables = ""
    for name, _, keys in (each.partition("\n") for each in names):
        tables += f'[[applications]]\nname = "{name}"\ndirectory = "{name}"\n{keys}\n'
    # Some scenarios show what a host does with a database that a package ships.
    databases = json.dumps([str(each.parent.relative_to(project)) for each in project.glob("*/data/PG_VERSION")])
    (project / "cdh.toml").write_text(f'[package]\nversion = "{version}"\nharmless = {databases}\n{settings}{tables}')
    cdh = [sys.executable, "-c", "from consul_docker_host.commands.cdh import main; main()"]
    run([*cdh, "build.deb", "--backend=nfpm"], cwd=project, env={"PYTHONPATH": f"{source}/packaging:{source}"})
    return project / f"dist/{NAME}_{version}_all.deb"


def install(host, package):
    """Install a deb, and return apt's output."""
    put_file(host.container, "/var/tmp/own.deb", package)
    return host.run("apt-get install --yes --allow-downgrades /var/tmp/own.deb", seconds=300).output


def lines_of(host, item="application"):
    """Return the lines of an item of `check`."""
    report = json.loads(host.run([NAME, "check", "--json"], check=False, seconds=120).stdout)
    return [each for each in report["links"] if each["name"] == item]


@dataclass
class Site:
    """The host, and the project that its packages are built from."""

    host: object
    project: Path
    outputs: list = field(default_factory=list)

    def install(self, version, files, names, settings=""):
        """Build a version in which these files have changed, install it, and return apt's output."""
        write_files(self.project, files)
        return install(self.host, build(self.project, version, names, settings))

    def items(self, name):
        """Return the last line of an item of `check` about each subject."""
        return {each["text"].partition(":")[0]: each for each in lines_of(self.host, name)}

    def wait_for(self, state, text="", name="shop", item="application"):
        """Wait until a line of `check` has this state and text, and return it."""

        def is_met():
            self.outputs[:] = [self.items(item).get(name, {})]
            return self.outputs[0].get("state") == state and text in self.outputs[0]["text"]

        try:
            self.host.wait_until(is_met, 45)
        except AssertionError:
            pytest.fail(f"{name} is not {state} with {text!r}: {self.outputs}\n{self.host.report()}")
        return self.outputs[0]
