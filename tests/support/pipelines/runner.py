"""The machine of one job: a new container, in which the job's steps run."""

import contextlib
import os
import shlex
import shutil
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import dataclass
from pathlib import Path

from docker.types import Mount

from consul_docker_host.core.run import SYSTEM_PATH
from consul_docker_host.core.workspace import cache_folder
from consul_docker_host.testbed.bases import docker_recipe
from consul_docker_host.testbed.distributions import select
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import cached_tar, recipe_lock
from tests.support.pipelines.services import SHARED, Services, running_container
from tests.support.pipelines.systems import USER, proxies
from tests.support.pipelines.toolchains import go_mount

WORKSPACE = "/builds/project"
BASES = "/srv/bases"
CERTIFICATES = "/etc/ssl/certs/ca-certificates.crt"
STEP_SECONDS = 1800
(DEBIAN,) = select("debian-13")
# The shared repositories belong to another user. The checkout is not among them, so git still checks its owner.
GIT_CONFIG = f"[user]\nuseConfigOnly = true\n[safe]\ndirectory = {SHARED}/*\n"
PIP_CONFIG = f"[global]\ncert = {CERTIFICATES}\n[install]\ncompile = false\n"
# A job's Docker writes to these, as that of a test host does.
WRITABLE = """for path in /proc/sys $(findmnt --noheadings --list --types cgroup,cgroup2 --output TARGET); do
    mount -o remount,bind,rw "$path"
done
"""
# Its proxy is the web server of the rehearsal, which forwards nothing, so it reaches no registry on the internet.
START_DOCKER = """if [ -e /sys/fs/cgroup/cgroup.type ]; then
    mkdir /sys/fs/cgroup/job
    for pid in $(cat /sys/fs/cgroup/cgroup.procs); do echo $pid >/sys/fs/cgroup/job/cgroup.procs || :; done
fi
setsid dockerd --bridge=none --iptables=false --ip6tables=false --ip-forward=false --ip-masq=false \\
    --https-proxy="$1" </dev/null >/var/log/dockerd.log 2>&1 &
"""


@dataclass(kw_only=True)
class Runner:
    """A job's machine, and the variables that all of its steps get. ``is_cut``: a step was ended after its set-up."""

    host: Host
    services: Services
    user: str
    variables: dict
    is_cut: bool = False

    def step(self, script, *, variables=None, directory=".", until=""):
        """Run a script as the job's user. It must succeed, or else print ``until``, at which it is interrupted."""
        __tracebackhide__ = True
        log = f"{SHARED}/logs/{self.host.name}"
        self.host.run(["rm", "-f", log])
        # The parent is `timeout`, which leads the process group.
        start = f'echo $PPID >/tmp/step.pid; exec >{log} 2>&1; cd {WORKSPACE} && cd "$1" && exec bash -e -c "$2"'
        argv = ["sh", "-c", start, "step", directory, script]
        options = {"user": self.user, "environment": self.variables | (variables or {}), "seconds": STEP_SECONDS}
        with ThreadPoolExecutor(max_workers=1) as pool:
            running = pool.submit(self.host.run, argv, check=False, **options)
            while until and wait([running], timeout=2).not_done:
                if self._has_printed(until, log):
                    self.host.run("kill -INT -$(cat /tmp/step.pid)", check=False)
                    self.is_cut = True
                    break
        output = self.host.file(log).text
        print(f"== {self.host.name}: {script}\n{output[-20_000:]}")
        has_passed = self._has_printed(until, log) if until else running.result().returncode == 0
        assert has_passed, f"{self.host.name}: {script}\n{output[-3000:]}"
        return output.strip()

    def _has_printed(self, text, log):
        # Suites that run side by side write to their own logs first.
        search = f"grep -qsF -- {shlex.quote(text)} {log} {WORKSPACE}/build/results/*.log"
        return self.host.run(search, check=False).returncode == 0

    def add_to_path(self, directory):
        """Let the later steps look for programs in this directory first."""
        self.variables["PATH"] = f"{directory}:{self.variables['PATH']}"

    def check_out(self, origin, ref, *, depth, path="."):
        """Clone a branch or tag with a detached HEAD; the depth 0 stands for the whole history."""
        shallow = f"--depth={depth}" if depth else ""
        self.step(f"git clone --quiet {shallow} --branch={ref} {origin} {path}\ngit -C {path} switch --quiet --detach")

    def start_docker(self):
        """Start the Docker engine that a hosted runner or an agent has."""
        self.host.run(["sh", "-ec", START_DOCKER, "start", self.services.url])
        self.host.wait_until("docker version", 60)

    def add_official_debian(self):
        """Give that engine a stand-in for the image that `cdh test` would pull."""
        self.host.run(["docker", "import", debian_archive(), DEBIAN.image], seconds=300)


def debian_archive():
    """Return where a machine finds the cached root file system of a test host."""
    recipe = docker_recipe(DEBIAN)
    with recipe_lock(recipe):
        return f"{BASES}/{cached_tar(recipe).name}"


@contextlib.contextmanager
def new_runner(services, image, name, *, user=USER):
    """Give a machine with an empty workspace and an empty home."""
    options = {
        # The capabilities of a test host, because many machines refuse a privileged container.
        "cap_add": ["SYS_ADMIN", "NET_ADMIN", "SYS_PTRACE"],
        "cgroupns": "private",
        # The tests of the guard create tap interfaces.
        "devices": ["/dev/net/tun"],
        "network_mode": f"container:{services.host.container.id}",
        "mounts": [
            # Docker cannot keep its layers on the overlay of a container's root.
            *(Mount(path, None) for path in ("/builds", "/var/lib/docker")),
            Mount(BASES, str(cache_folder("images")), type="bind", read_only=True),
            go_mount(),
        ],
    }
    with running_container(services.engine, image, services.folder, name=name, **options) as host:
        host.run(["sh", "-ec", WRITABLE])
        host.run(["install", "-d", "-o", user, "-g", user, WORKSPACE])
        host.run("echo man-db man-db/auto-update boolean false | debconf-set-selections")
        host.put("/etc/gitconfig", GIT_CONFIG)
        variables = _connect(host, services) | {"CI": "true", "LANG": "C.UTF-8", "PATH": SYSTEM_PATH, "USER": user}
        yield Runner(host=host, services=services, user=user, variables=variables)


def _connect(host, services):
    """Let a machine get packages as this one does, and Consul from the stand-in; return the variables for that."""
    trusted = Path(os.environ.get("SSL_CERT_FILE", CERTIFICATES)).read_bytes()
    # A job that installs ca-certificates writes the first file anew, and includes the second one.
    if host.file(CERTIFICATES).exists:
        host.put(CERTIFICATES, trusted)
    host.put("/usr/local/share/ca-certificates/machine.crt", trusted)
    host.put("/etc/pip.conf", PIP_CONFIG)
    variables = proxies() | services.variables | {"SSL_CERT_FILE": CERTIFICATES}
    variables["no_proxy"] = f"127.0.0.1,{variables.get('no_proxy', '')}"
    if index := os.environ.get("PIP_INDEX_URL"):
        variables |= {"PIP_INDEX_URL": index, "UV_DEFAULT_INDEX": index}
    if gems := os.environ.get("FPM_GEMS"):
        shutil.copytree(gems, services.folder / "gems", dirs_exist_ok=True)
        variables["FPM_GEMS"] = f"{SHARED}/gems"
    host.put("/etc/sudoers.d/network", f'Defaults env_keep += "{" ".join(variables)}"\n', mode=0o440)
    return variables
