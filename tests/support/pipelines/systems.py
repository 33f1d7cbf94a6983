"""The systems on which jobs are rehearsed. Each one is Debian with no more than the real machine has."""

import re
import time
from dataclasses import replace

from consul_docker_host.core.run import network_environment
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.images import Recipe, base_image, derived_image, prepare
from tests.support.pipelines.toolchains import PYTHON_VERSION

USER = "runner"
# Like the official image, it has no package lists and starts no service. Recommended packages would only cost time.
SLIM = Recipe(
    name="pipeline",
    suite="trixie",
    include=("apt",),
    hooks=(
        'find "$1/var/lib/apt/lists" "$1/var/cache/apt" -type f -delete',
        'printf "#!/bin/sh\\nexit 101\\n" >"$1/usr/sbin/policy-rc.d" && chmod +x "$1/usr/sbin/policy-rc.d"',
        'echo "APT::Install-Recommends false;" >"$1/etc/apt/apt.conf.d/rehearsal"',
    ),
)
AGENT = ("ca-certificates", "docker-cli", "docker.io", "git", "python3-venv", "sudo")
# A part of https://github.com/actions/runner-images/blob/main/images/ubuntu/Ubuntu2404-Readme.md
HOSTED = (
    "binutils",
    "curl",
    "gnupg",
    "iproute2",
    "openssh-client",
    "python3-pip",
    "rpm",
    "ruby",
    "systemd",
    "xz-utils",
)
# A runner has these for its other programs, such as Chromium.
HOSTED_LIBRARIES = ("libglib2.0-0t64",)
# https://github.com/docker-library/python/blob/master/3.15/slim-trixie/Dockerfile
PYTHON_IMAGE = ("ca-certificates", "netbase", "tzdata")
ADD_USER = f"""useradd --uid 1001 --groups docker {USER}
install -d -o {USER} -g {USER} -m 750 /home/{USER}
echo '{USER} ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/{USER}
"""
UNSTABLE = ("ca-certificates", "git", "python3", "rpm", "rust-coreutils", "sudo-rs")
# Ubuntu has these under the usual names. A diversion keeps them there when apt installs or upgrades the originals.
PREFER_RUST = """for program in /usr/lib/cargo/bin/coreutils/* /usr/lib/cargo/bin/sudo; do
    name=${program##*/}
    usual=$(PATH=/usr/sbin:/usr/bin which "$name" || echo "/usr/bin/$name")
    dpkg-divert --quiet --no-rename --add "$usual"
    ln -sf "$program" "$usual"
done
"""


def unstable_image(engine):
    """Return this week's Debian unstable, with sudo-rs and Rust's coreutils."""
    recipe = replace(SLIM, name="unstable", suite="sid", hooks=(*SLIM.hooks, time.strftime(": %G-%V")))
    script = f"groupadd --system docker\n{ADD_USER}{PREFER_RUST}"
    return _with_packages(engine, base_image(engine, recipe), "rust", UNSTABLE, then=script)


def gitlab_image(engine, name):
    """Return the stand-in for the image that a job of GitLab names, without its Python."""
    assert name == f"python:{PYTHON_VERSION}-slim-{SLIM.suite}", f"the rehearsal has no stand-in for the image {name}"
    return _with_packages(engine, base_image(engine, SLIM), "gitlab", PYTHON_IMAGE)


def github_image(engine, label):
    """Return the stand-in for a hosted runner."""
    assert label == "ubuntu-24.04", f"the rehearsal has no stand-in for the runner {label}"
    programs = _with_packages(engine, _agent_image(engine), "github", HOSTED)
    return _with_packages(engine, programs, "libraries", HOSTED_LIBRARIES)


def jenkins_image(engine):
    """Return an agent with the packages that the Jenkinsfile asks for."""
    (listed,) = re.findall(r"these packages:\n// (.+)", (ROOT / "docs/pipelines/Jenkinsfile").read_text())
    return _with_packages(engine, _agent_image(engine), "jenkins", [*listed.split(), "openssh-client"])


def _agent_image(engine):
    return _with_packages(engine, base_image(engine, SLIM), "agent", AGENT, then=ADD_USER)


def _with_packages(engine, base, name, packages, *, then=""):
    script = f"""apt-get update -qq
DEBIAN_FRONTEND=noninteractive apt-get install -y -qq {" ".join(packages)}
find /var/lib/apt/lists /var/cache/apt -type f -delete
{then}"""
    return derived_image(
        engine,
        base,
        name,
        key=[script],
        change=lambda container: prepare(container, script, seconds=1800),
        network_mode="host",
        environment=proxies(),
    )


def proxies():
    """Return this machine's proxy variables; those for certificates name files that a container lacks."""
    return {name: value for name, value in network_environment().items() if name.lower().endswith("_proxy")}
