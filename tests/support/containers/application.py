"""Hosts with a real container engine, an application on them, and the events of their lives."""

import json
import re
import shutil
import time
from dataclasses import replace
from pathlib import Path

from consul_docker_host.testbed.bases import with_engine
from consul_docker_host.testbed.consul import consul_image
from consul_docker_host.testbed.distributions import select
from consul_docker_host.testbed.images import SSHD, base_image, derived_image, prepare, system_recipe
from consul_docker_host.testbed.lab import power_on, shut_down
from tests.support.containers.publishing import LIMITS
from tests.support.containers.settled import ready_image, settled_image
from tests.support.machines.hosts import image_tar
from tests.support.programs import conda

(DEBIAN,) = select("debian-13")
RECIPES = {
    engine: replace(system_recipe(DEBIAN, *packages), name=f"application-{engine}")
    for engine, packages in {
        "docker": ("docker.io", "docker-cli", "docker-compose", "haproxy"),
        "docker-ssh": ("docker.io", "docker-cli", "docker-compose", "haproxy", *SSHD),
        "docker-upgrades": ("docker.io", "docker-cli", "docker-compose", "unattended-upgrades"),
        "docker-firewalls": ("docker.io", "docker-cli", "firewalld", "procps", "ufw"),
        "podman": ("podman", "runc", "nftables"),
    }.items()
}
# It answers with its name, and goes on for two seconds after SIGTERM.
PROGRAM = b"""#!/bin/sh
mkdir -p /www && echo "$SERVICE_NAME" >/www/index.html
trap 'sleep 2; exit' TERM
httpd -f -h /www &
wait
"""
# It ends at once at SIGTERM, and listens after the seconds of its first argument; the others are those of httpd.
ORDINARY = b"""#!/bin/sh
mkdir -p /www && echo "$SERVICE_NAME" >/www/index.html
trap exit TERM
sleep "$1" &
wait
shift
httpd -f -h /www "$@" &
wait
"""
# What Podman needs inside a container.
PODMAN_FILES = {
    "/etc/containers/containers.conf": LIMITS.replace(
        "stop_timeout = 0", 'runtime = "runc"\ncgroup_manager = "cgroupfs"'
    ),
    "/etc/containers/storage.conf": '[storage]\ndriver = "vfs"\nrunroot = "/run/c"\ngraphroot = "/var/lib/c"\n',
    "/etc/systemd/system/sysctl-writable.service": "[Unit]\nBefore=podman-restart.service\n[Service]\nType=oneshot\n"
    "ExecStart=mount -o remount,bind,rw /proc/sys\n[Install]\nWantedBy=multi-user.target\n",
}
# An image has no host key, without which sshd fails.
MAKE_KEYS = """cd /etc/systemd/system && mkdir -p ssh.service.d && cat >ssh.service.d/key.conf <<END
[Service]
ExecStartPre=
ExecStartPre=-ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
END"""
CONSUMER = Path(__file__).parents[1] / "programs/consumer.py"
GUIDE = Path(__file__).parents[3] / "docs/deploy/proxy.md"
REQUEST_SECONDS = 3


def engine_image(lab, engine):
    """Return the image of a host with Consul and a container engine."""
    return consul_image(lab.client, with_engine(lab.client, base_image(lab.client, RECIPES[engine])), DEBIAN)


def settled_with(lab, engine, installer):
    """Return the same with the package."""
    name = RECIPES[engine].name
    return settled_image(lab, ready_image(lab, engine_image(lab, engine), name, installer), name, installer)


def ready_with_ssh(lab, installer):
    """Return the image of a host with Consul, Docker, sshd and all that the package depends on."""
    ready = ready_image(lab, engine_image(lab, "docker-ssh"), RECIPES["docker-ssh"].name, installer)
    return derived_image(lab.client, ready, "keys", key=[MAKE_KEYS], change=lambda each: prepare(each, MAKE_KEYS))


def ready_with_cares(lab, distribution, installer):
    """Return the image of a Debian with Consul, Docker, c-ares and all that the package depends on."""
    client = ["docker-cli"] if distribution.name != "debian-12" else []
    recipe = system_recipe(distribution, "docker.io", *client, "python3-pycares")
    name = f"sites-{distribution.name}"
    base = with_engine(lab.client, base_image(lab.client, replace(recipe, name=name)))
    return ready_image(lab, consul_image(lab.client, base, distribution), name, installer)


def settled_with_ssh(lab, installer):
    """Return the same with the package."""
    return settled_image(lab, ready_with_ssh(lab, installer), RECIPES["docker-ssh"].name, installer)


def set_up_podman(host):
    for path, text in PODMAN_FILES.items():
        host.put(path, text)
    host.run("systemctl enable --now sysctl-writable podman.socket && systemctl enable --now podman-restart")


def load_application(host, engine="docker", tag="app", version="1"):
    """Give the engine the application's image."""
    files = {
        "bin/busybox": Path(str(shutil.which("busybox"))).read_bytes(),
        "bin/app": PROGRAM,
        "bin/ordinary": ORDINARY,
        "version": version.encode(),
    }
    links = {f"bin/{name}": "busybox" for name in ("httpd", "mkdir", "sh", "sleep", "wget")}
    host.put("/var/tmp/app.tar", image_tar(files, links=links))
    host.run([engine, "import", "--change", 'CMD ["/bin/sh", "/bin/app"]', "/var/tmp/app.tar", tag])


def load(host, tag, content, command):
    host.put("/var/tmp/image.tar", content)
    host.run(["docker", "import", "--change", f"CMD {command}", "/var/tmp/image.tar", tag], seconds=120)


def load_traefik(host, more_files=()):
    """Give Docker an image with the real program, which needs no library, but the system's loader."""
    program = conda.TRAEFIK.path().read_bytes()
    loader = re.search(rb"/lib[\w/]*/ld-linux[\w.-]+", program)[0].decode()
    files = {"traefik": program, loader[1:]: Path(loader).read_bytes(), **dict(more_files)}
    load(host, "traefik:v3.7", image_tar(files), '["/traefik"]')


def reboot(host):
    shut_down(host)
    power_on(host)


class Consumer:
    """programs/consumer.py, or another such program, on a host. Its clock is that of this process."""

    def __init__(self, host, *arguments, timeout=REQUEST_SECONDS, program=CONSUMER):
        self.host = host
        host.put("/root/consumer.py", program.read_bytes())
        host.run("systemctl stop consumer; rm -f /run/consumer.log", check=False)
        options = ("--collect", "--unit=consumer", "--property=StandardOutput=append:/run/consumer.log")
        options += (f"--setenv=REQUEST_SECONDS={timeout}",)
        host.run(["systemd-run", *options, "python3", "-u", "/root/consumer.py", *arguments])
        self._offset, self._lines = 0, []

    def since(self, moment):
        """Return what it has reported of the requests that began after a moment, in their order."""
        text = self.host.run(f"tail -c +{self._offset + 1} /run/consumer.log").stdout
        whole = text[: text.rfind("\n") + 1]
        self._offset += len(whole)
        self._lines += [json.loads(line) for line in whole.splitlines()]
        return sorted((each for each in self._lines if each["at"] >= moment), key=lambda each: each["at"])

    def wait_until(self, condition, seconds, what):
        """Wait until the reports of the last two seconds meet a condition."""
        time.sleep(2)
        self.host.wait_until(
            lambda: bool(seen := self.since(time.monotonic() - 2)) and condition(seen), seconds, what=what
        )
