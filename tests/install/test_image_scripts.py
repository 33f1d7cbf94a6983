"""The scripts of an image's first boot and of its boot test, on a host in a container, which boots in seconds."""

import base64
import dataclasses
import sys

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.image.boot_test import LINE, first_boot
from consul_docker_host.image.ordering import PRELOAD_UNIT
from consul_docker_host.image.trial import plan_trial
from consul_docker_host.settings.load import project_settings
from consul_docker_host.testbed.images import put_file
from consul_docker_host.testbed.lab import power_on
from consul_docker_host.testbed.speed import scaled
from tests.image.kit import write_shop
from tests.image.test_applications import FILES, SETTINGS
from tests.install.own_kit import write
from tests.support.containers import application
from tests.support.containers.settled import ready_image
from tests.support.packages import NAME
from tests.unit.image.test_disk import REQUEST

pytestmark = [pytest.mark.long, pytest.mark.only_on("debian-13"), pytest.mark.sequence, pytest.mark.timeout(1200)]
PRELOAD = f"/var/lib/{NAME}/preload"
# A container has no port for the report, and has to stay up for it to be read.
REPLACED = {">/dev/virtio-ports/proof": ">>/root/report", "systemctl poweroff": ":"}
# Docker cannot copy files into its /run.
REPLACED |= {"/run/boot": "/root/boot", "/run/first": "/root/first"}


def for_container(text):
    for old, new in REPLACED.items():
        text = text.replace(old, new)
    return text


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    folder = tmp_path_factory.mktemp("project")
    write_shop(folder)
    # Both need port 80, so they cannot run together.
    write(folder, {name: text.replace("81:80", "80:80") for name, text in FILES.items()}, {"cdh.toml": SETTINGS})
    cdh = [sys.executable, "-c", "from consul_docker_host.commands.cdh import main; main()"]
    run([*cdh, "build.deb", "--backend=nfpm"], cwd=folder, env={"PYTHONPATH": f"{ROOT}/packaging:{ROOT}"})
    return folder


@pytest.fixture(scope="module")
def host(lab, upstream, installer, project):
    image = ready_image(lab, application.engine_image(lab, "docker"), "application-docker", installer)
    with lab.host(image, name="host-1", resolv_conf=upstream.resolv_conf) as host:
        unit = f"etc/systemd/system/{PRELOAD_UNIT}"
        host.put(f"/{unit}", (ROOT / "packaging/images/every" / unit).read_text())
        host.put("/usr/local/bin/cloud-init", "#!/bin/sh\necho status: done\n", mode=0o755)
        host.put("/etc/ssh/ssh_host_test_key", "")
        host.put(f"/etc/default/{NAME}", "APPLICATIONS=none\nJOIN_TOKEN_COMMAND=\nDRAIN_SECONDS=0\n")
        put_file(host.container, "/var/tmp/own.deb", next(project.glob("dist/*.deb")))
        host.run("apt-get install --yes /var/tmp/own.deb", seconds=300)
        yield host


def test_a_failed_load_is_reported_and_the_other_files_are_loaded(host, project):
    host.put(f"{PRELOAD}/a.tar", "no archive")
    put_file(host.container, f"{PRELOAD}/shop.tar", project / "shop.tar")
    assert host.run(f"systemctl start {PRELOAD_UNIT}", check=False, seconds=120).returncode != 0
    assert f"Docker cannot load {PRELOAD}/a.tar" in host.run(f"{NAME} check", check=False).stdout
    host.run(f"docker image inspect shop:1 && rm {PRELOAD}/a.tar")
    host.run(f"systemctl reset-failed {PRELOAD_UNIT} && systemctl restart acme")


def test_applications_with_one_port_are_tested_one_after_the_other(host, project):
    work = Workspace(own=project)
    trial = plan_trial(work, project_settings(work, project / "cdh.toml"))
    config = first_boot(work, dataclasses.replace(REQUEST, size=1024, trial=trial))
    for file in config["write_files"]:
        text = base64.b64decode(file["content"]).decode()
        host.put(for_container(file["path"]), for_container(text), mode=int(file["permissions"], 8))
    host.run(for_container(config["runcmd"][0][-1]), seconds=300)
    for _ in trial.rounds:
        # A container ends where a machine would boot again.
        host.container.wait(timeout=scaled(300))
        power_on(host)
    host.wait_until(lambda: "proof: end" in host.output("cat /root/report"), 200)
    checks = LINE.findall(host.output("cat /root/report"))
    assert [check for state, check in checks if state != "ok"] == []
    assert [check for _, check in checks[-8:]] == [
        f"{name} {check}{when}"
        for name in ("shop", "blog")
        for when in ("", " after another boot")
        for check in ("serves", "resolves by name")
    ]


def test_a_broken_application_is_reported_with_its_log_and_gets_no_other_boot(host):
    host.put(f"/etc/{NAME}/applications/blog.env", "GREETING=wrong\nKEY=1\n", mode=0o600)
    host.run(f"{NAME} apply", check=False, seconds=120)
    host.run("sed -i 's/^BROKEN_SECONDS.*/&\\nBROKEN_SECONDS = 3/' /var/lib/proof/boot_test_applications.py")
    report = host.run("sh /var/lib/proof/boot-test-end.sh first consul", seconds=200).stdout
    assert report.splitlines() == [
        "proof: broken blog serves: blog-web-1 has stopped: it exited with 1; its log: wrong values",
        "proof: end",
    ]
