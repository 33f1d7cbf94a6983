"""Images for the scenarios: a checkout of their own, what is preloaded, and machines that tell of themselves."""

import contextlib
import hashlib
import io
import json
import os
import random
import re
import shutil
import signal
import subprocess
import sys
import tarfile
import tempfile
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from consul_docker_host.core.architectures import own_architecture
from consul_docker_host.core.locks import Lock
from consul_docker_host.core.run import Result, network_environment, run, start
from consul_docker_host.core.workspace import ROOT, Workspace, cache_folder, content_key
from consul_docker_host.image.boot_test import EMULATORS, Machine, cloud_config, text_of, write_seed
from consul_docker_host.image.bootstrap import CACHE
from consul_docker_host.image.manifest import Manifest, read_manifest
from consul_docker_host.testbed.consul import consul_package
from consul_docker_host.testbed.speed import scaled
from tests.support.machines.hosts import image_tar
from tests.support.machines.kvm import has_kvm

IMAGE_SECONDS = 1500.0
SHOP_TEXT = "the shop is open"
SHOP_PROJECT = {
    "cdh.toml": '[[applications]]\nname = "shop"\ndirectory = "shop"\nimages = ["shop.tar"]\n',
    "shop/compose.yaml": "services:\n  web:\n    image: shop:1\n    init: true\n    restart: always\n"
    '    ports: ["80:80"]\n    labels:\n      SERVICE_NAME: shop\n',
}
# What the content of an image comes from, apart from the builder's code.
IMAGE_SOURCES = (
    *("files/**/*", "packaging/host-keys.toml", "packaging/packages/**/*", "packaging/scripts/**/*"),
    *(f"packaging/images/{name}/**/*" for name in ("every", "tree", "grub")),
    "packaging/images/image.toml",
    *(f"packaging/images/{name}.sh" for name in ("bake", "base", "seal")),
)
TOLD = re.compile(r"boot ([0-9a-f-]+) (\w+): (.*)")
# Runs at every boot of a machine and says through its own port how the host is, then what it was asked. It waits for
# the best answer: a client that is up before its server is not joined yet, which the check reports as broken. A check
# takes an emulated processor a quarter of a minute, so the name that stands for the whole chain is asked for first.
REPORTER = r"""#!/bin/sh
exec >/dev/virtio-ports/proof 2>&1
boot=$(cat /proc/sys/kernel/random/boot_id)
timeout 400 cloud-init status --wait >/dev/null
end=$(($(date +%s) + WAIT_SECONDS))
until getent hosts consul.service.consul >/dev/null || [ "$(date +%s)" -ge "$end" ]; do sleep 2; done
# An emulated machine is too slow for the seconds that a check gives to Docker and nft.
export CONSUL_DOCKER_HOST_PATIENCE=10
while :; do
    state=$(consul-docker-host check --json | python3 -IB /root/state.py)
    [ "$state" != ok ] && [ "$(date +%s)" -lt "$end" ] || break
    sleep 10
done
failed=$(systemctl --failed --no-legend --plain | tr '\n' ' ')
if [ -n "$failed" ]; then
    state="units failed: $failed"
    for unit in $failed; do
        case $unit in *.service) journalctl --boot --no-pager --output=cat --unit "$unit" | tail -n 9 ;; esac
    done
fi
echo "boot $boot state: $state"
key=$(cksum </etc/ssh/ssh_host_ed25519_key.pub | cut -d ' ' -f 1)
echo "boot $boot machine: $(cat /etc/machine-id) $(cat /opt/consul/node-id) $key"
echo "boot $boot address: $(ip -4 -o addr show scope global | grep -v -e docker0 -e dummy0 | awk '{ print $4; exit }')"
echo "boot $boot resolver: $(grep -c ^nameserver /etc/resolv.conf)"
[ ! -r /root/question ] || sh /root/question 2>&1 | sed "s/^/boot $boot /"
echo "boot $boot end: $(cut -d' ' -f1 /proc/uptime)"
"""
# Switches a machine off when it has told how it is: its end is one in good order, and the next boot a cold one.
OFF = 'echo "off: soon"; systemd-run --quiet --on-active=2 systemctl poweroff\n'
# Prints the state of check's report, with the items that are not ok; leaves out those that SILENT names.
STATE = """
import json, sys
links = [item for item in json.load(sys.stdin)["links"] if item["name"] not in SILENT]
amiss = [item for item in links if item["state"] != "ok"]
state = max((item["state"] for item in amiss), key=["warn", "starting", "stopping", "broken"].index, default="ok")
told = "; ".join(f"{item['name']}: {item['text']}" for item in amiss)
print(f"{state}: {told}" if told else state)
"""
UNIT = """[Unit]
After=multi-user.target cloud-final.service

[Service]
Type=oneshot
ExecStart=/bin/sh /root/reporter
"""
# What starts it is a timer: a unit of multi-user.target would wait for itself.
TIMER = """[Timer]
OnBootSec=1

[Install]
WantedBy=timers.target
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Made:
    """An image in a checkout of its own."""

    work: Workspace
    image: Path

    @property
    def manifest(self) -> Manifest:
        """What stands beside it."""
        return read_manifest(manifest_of(self.image))


def manifest_of(image: Path) -> Path:
    """Return the manifest's path beside an image."""
    return image.with_name(f"{image.name}.manifest.json")


def inv_image(
    work: Workspace, *options: str, before: str = "", consul: Path | None = None, seconds: float = IMAGE_SECONDS
) -> Result:
    """Run `inv image` in a checkout as a user does; ``before``: the shell that runs it, in mounts of its own.

    ``consul`` is the program's own file; without it the package is given.
    """
    argv = [sys.executable, "-m", "invoke", "image", f"--with=consul={consul or consul_package()}", *options]
    argv.append("--no-compress")
    if has_kvm() and not any(option.startswith(("--no-proof", "--architecture")) for option in options):
        argv.append("--accel=kvm")
    if before:
        argv = ["unshare", "--mount", "--propagation", "private", "--", "sh", "-c", before, "before", *argv]
    return run(argv, cwd=work.root, timeout=seconds, check=False)


# A daemon, its socket, a pipe, odd names and links, a hidden temporary file, and output that is not UTF-8.
LEFTOVERS = r"""
setsid sleep 3000 &
mkdir /opt/left && cd /opt/left
python3 -c "import socket; socket.socket(socket.AF_UNIX).bind('socket')"
mkfifo pipe /root/pipe /var/log/pipe
touch "$(printf 'caf\351')" "$(printf 'two\nlines')" /tmp/.hidden
ln -s /missing dangling && ln -s loop loop && ln -s "$(printf '\351')" odd
mkdir -p "$(seq -s / 1 300)" /root/.viminfo
printf 'caf\351\n'
"""


def own_options(work: Workspace) -> list[str]:
    """Write files and scripts of a user, and return their options; `assert_provisioned` knows what they do."""
    files = {
        "own files/etc/site/a b.conf.j2": "{{ consul.datacenter }}\n",
        "own files/tmp/input": "input\n",
        "first.sh": "#!/bin/bash\ncat /tmp/input '/etc/site/a b.conf' <(command -v consul) >/etc/site/ran\n",
        # 4096 is CAP_NET_ADMIN.
        "second.sh": "capabilities=$(sed -n 's/^CapEff:./0x/p' /proc/self/status)\n"
        "test $((capabilities & 4096)) = 0\ngrep -q ' /proc/sys proc ro' /proc/mounts\necho second >>/etc/site/ran\n"
        + LEFTOVERS,
    }
    for name, text in files.items():
        (work.root / name).parent.mkdir(parents=True, exist_ok=True)
        (work.root / name).write_text(text)
    return ["--files=own files", "--script=first.sh", "--script=second.sh"]


def assert_provisioned(manifest: Manifest) -> None:
    """Fail unless the scripts of `own_options` ran in order, after the packages and the files, before the sealing."""
    ran, rendered = (hashlib.sha256(text).hexdigest() for text in (b"input\ndc1\n/usr/bin/consul\nsecond\n", b"dc1\n"))
    assert manifest.files["etc/site/ran"] == f"f 0644 0:0 {ran}"
    assert manifest.files["etc/site/a b.conf"] == f"f 0644 0:0 {rendered}"
    assert (manifest.files["tmp"], "tmp/input" in manifest.files) == ("d 1777 0:0", False)
    assert manifest.inputs["files /etc/site/a b.conf"] == f"0644 {rendered}"
    assert [name for name in manifest.inputs if name.startswith("script ")] == [
        "script 1 first.sh",
        "script 2 second.sh",
    ]


def start_image(work: Workspace, log: Path, *options: str, consul: Path | None = None) -> subprocess.Popen[bytes]:
    """Start `inv image` and return at once; ``consul`` as for `inv_image`."""
    argv = ["env", f"--chdir={work.root}", *passed(), sys.executable, "-m", "invoke", "image", "--no-proof"]
    return start([*argv, "--no-compress", f"--with=consul={consul or consul_package()}", *options], log=log)


def passed() -> list[str]:
    """Return the variables without which the user's cache would not be found."""
    return [f"{name}={os.environ[name]}" for name in ("HOME", "XDG_CACHE_HOME") if name in os.environ]


def leftovers(made: Made) -> list[str]:
    """Return the mounts, loop devices and processes of a bake."""
    place = str(made.work.dist)
    told = [*Path("/proc/self/mounts").read_text().splitlines()]
    told += run(["losetup", "--list", "--noheadings"]).stdout.splitlines()
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            told += [str((process / "root").readlink()), (process / "cmdline").read_text().replace("\0", " ")]
    return [line for line in told if place in line or f"/{CACHE}/" in line]


def moments(made: Made, *options: str, number: int) -> list[float]:
    """Return so many moments (s) within the time that a bake takes on this machine just now; one is made to know it."""
    begin = time.monotonic()
    done = inv_image(made.work, "--no-proof", *options)
    assert done.returncode == 0, done.output
    # A bake alone is as fast as one gets: what is slower is killed earlier in its course, never after its end.
    whole = 0.9 * (time.monotonic() - begin)
    chance = random.Random(7)  # noqa: S311
    return [chance.uniform(0.1 * whole, whole) for _ in range(number)]


def kill_image(made: Made, log: Path, wait: float, *options: str) -> None:
    """Kill a bake after so many seconds; fail where it left something at work, or changed what lies in dist/images/."""
    while True:
        before, stale = images_of(made), scratch_of(made)
        bake = start_image(made.work, log, *options)
        try:
            bake.wait(timeout=wait)
        except subprocess.TimeoutExpired:
            moment = f"killed after {wait:.1f} s"
            end(made, bake, moment)
            if scratch_of(made) - stale or images_of(made) == before:
                assert images_of(made) == before, moment
                return
            # Its image was complete, and only its last words were not.
        wait /= 2  # what slowed down the one that was timed has ended


def kill_image_at(made: Made, log: Path, pattern: str, *options: str) -> None:
    """Kill a bake as soon as a file of that pattern is in its scratch folder; fail as `kill_image` does."""
    before, stale = images_of(made), scratch_of(made, pattern)
    bake = start_image(made.work, log, *options)
    wait_for_work(made, stale, pattern)
    end(made, bake, f"killed at {pattern}")
    assert images_of(made) == before, pattern


def end(made: Made, bake: subprocess.Popen[bytes], moment: str) -> None:
    """Kill a bake; fail where it leaves anything at work."""
    os.kill(bake.pid, signal.SIGKILL)
    bake.wait(timeout=scaled(20))
    deadline = time.monotonic() + scaled(10)
    while leftovers(made) and time.monotonic() < deadline:
        time.sleep(0.1)
    assert leftovers(made) == [], moment


def scratch_of(made: Made, pattern: str = "") -> set[Path]:
    """Return the scratch folders of bakes, or what lies in them by a pattern."""
    return set((made.work.dist / "images").glob(f".making-*{pattern}"))


def wait_for_work(made: Made, stale: set[Path], pattern: str = "") -> None:
    """Wait until a bake that was started a moment ago is at work in a scratch folder of its own."""
    deadline = time.monotonic() + scaled(60)
    while not scratch_of(made, pattern) - stale:
        assert time.monotonic() < deadline, "it does not begin"
        time.sleep(0.05)


def images_of(made: Made) -> dict[str, int]:
    """Return what a user sees in dist/images/, with the time of each."""
    return {path.name: path.stat().st_mtime_ns for path in (made.work.dist / "images").glob("[!.]*")}


def assert_clean(image: Path, folder: Path) -> None:
    """Fail where one of the image's two file systems is not as it should be."""
    raw = folder / "disk.raw"
    run(["qemu-img", "convert", "-O", "raw", str(image), str(raw)], timeout=300)
    table = json.loads(run(["sfdisk", "--json", str(raw)]).stdout)["partitiontable"]["partitions"]
    # The third partition has the loader for a BIOS.
    for part, check in zip(table[:2], (["fsck.vfat", "-n"], ["e2fsck", "-f", "-n"]), strict=True):
        file = folder / "part"
        copy = ["dd", f"if={raw}", f"of={file}", "bs=1M", "conv=sparse", f"skip={part['start'] // 2048}"]
        run([*copy, f"count={part['size'] // 2048}"], timeout=300)
        run([*check, str(file)])


def image_of(work: Workspace, kind: str = "qcow2") -> Path:
    """Return the one image of a kind that lies there."""
    (found,) = (work.dist / "images").glob(f"*-{own_architecture()}.{kind}")
    return found


@dataclass(kw_only=True)
class Booted:
    """A machine that boots a copy of an image, and tells of itself through its port."""

    name: str
    folder: Path
    machine: Machine
    network: tuple[str, ...]
    handle: subprocess.Popen[bytes] | None = field(default=None)

    def switch_on(self) -> None:
        """Start its QEMU."""
        argv = self.machine.argv(self.folder, self.folder / "disk.qcow2", self.folder / "seed.img")
        place = argv.index("-netdev")
        argv[place : place + 4] = self.network
        self.handle = start(argv, log=self.folder / "qemu.log")

    def cut_power(self) -> None:
        """Take the power away."""
        if self.handle is not None:
            os.kill(self.handle.pid, signal.SIGKILL)
            self.handle.wait(timeout=scaled(20))
            self.handle = None

    def wait_for_console(self, text: str, seconds: float = 300.0) -> None:
        """Wait until the console has shown a text."""
        deadline = time.monotonic() + scaled(seconds)
        while text not in text_of(self.folder / "console.log"):
            assert time.monotonic() < deadline, f"{self.name}: {self.report()}"
            time.sleep(0.1)

    def wait_for_its_end(self, seconds: float = 120.0) -> None:
        """Wait until it has switched itself off."""
        if self.handle is not None:
            self.handle.wait(timeout=scaled(seconds))
            self.handle = None

    def told(self) -> list[dict[str, str]]:
        """Return what it said of each boot that came to its end, in order."""
        boots: dict[str, dict[str, str]] = {}
        for boot, key, value in TOLD.findall(text_of(self.folder / "report")):
            boots.setdefault(boot, {})[key] = value.strip()
        return [boot for boot in boots.values() if "end" in boot]

    def wait_for_boot(self, number: int, seconds: float = 700.0) -> dict[str, str]:
        """Wait until it has told of so many boots and return the last."""
        deadline = time.monotonic() + scaled(seconds)
        while len(self.told()) < number:
            assert "Kernel panic" not in text_of(self.folder / "console.log"), f"{self.name}: {self.report()}"
            assert time.monotonic() < deadline, f"{self.name}: {self.report()}"
            time.sleep(0.5)
        return self.told()[-1]

    def report(self) -> str:
        """Return what one wants to see when it failed."""
        console = text_of(self.folder / "console.log").splitlines()[-60:]
        return "\n".join([text_of(self.folder / "qemu.log"), text_of(self.folder / "report"), *console])


def new_machine(
    image: Path,
    folder: Path,
    *,
    name: str,
    settings: Mapping[str, str],
    network: Sequence[str],
    question: str = "",
    is_bios: bool = False,
    files: Mapping[str, str] | None = None,
    user_data: Sequence[str | dict[str, Any]] = (),
    wait_seconds: int = 300,
) -> Booted:
    """Return a machine with a copy of the image and data for its first boot; it is not switched on.

    It tells its state when its check is content, at the latest after ``wait_seconds``, or later on a slow machine.
    """
    folder.mkdir(parents=True)
    kind = image.suffix.removeprefix(".")
    overlay = ["qemu-img", "create", "-q", "-f", "qcow2", "-b", str(image), "-F", kind, str(folder / "disk.qcow2")]
    run([*overlay, "6G"])
    (folder / "vars.fd").write_bytes(Path(EMULATORS["amd64"][3]).read_bytes())
    lines = "".join(f'{key}="{value}"\n' for key, value in settings.items())
    own = {
        "/root/reporter": REPORTER.replace("WAIT_SECONDS", str(round(scaled(wait_seconds)))),
        "/root/settings": lines,
        # The name server of a machine that is alone answers nothing.
        "/root/state.py": STATE.replace("SILENT", repr(["upstreams"] if tuple(network) == alone() else [])),
        "/etc/systemd/system/reporter.service": UNIT,
        "/etc/systemd/system/reporter.timer": TIMER,
        **({"/root/question": question} if question else {}),
        **(files or {}),
    }
    commands = [] if user_data else ["cat /root/settings >>/etc/default/consul-docker-host", "consul-docker-host apply"]
    commands.append("systemctl daemon-reload; systemctl --no-block enable --now reporter.timer")
    write_seed(folder / "seed.img", name=name, user_data=[*user_data, cloud_config(own, commands)])
    machine = Machine(architecture="amd64", is_bios=is_bios, is_emulated=not has_kvm())
    return Booted(name=name, folder=folder, machine=machine, network=tuple(network))


def alone() -> tuple[str, ...]:
    """Return the network of a single machine: an address, a router, a name server that is mute, and no way out."""
    return ("-netdev", "user,id=net", "-device", "virtio-net-pci,netdev=net,romfile=")


def docker_archive(
    name: str, layer: bytes, config: Mapping[str, object], target: Path, *, architecture: str = ""
) -> Path:
    """Write a container image as `docker save` does: one layer, its configuration, and a list of both."""
    digest = hashlib.sha256(layer).hexdigest()
    described = {
        "architecture": architecture or own_architecture(),
        "os": "linux",
        "config": dict(config),
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]},
    }
    text = json.dumps(described).encode()
    listed = json.dumps([{"Config": "config.json", "RepoTags": [name], "Layers": ["layer.tar"]}]).encode()
    with tarfile.open(target, "w") as tar:
        for path, data in (("config.json", text), ("layer.tar", layer), ("manifest.json", listed)):
            entry = tarfile.TarInfo(path)
            entry.size = len(data)
            tar.addfile(entry, io.BytesIO(data))
    return target


def write_shop(project: Path, *, megabytes: int = 0) -> None:
    """Write a project with the application `shop`, whose container image has so much data that does not compress."""
    for name, text in SHOP_PROJECT.items():
        (project / name).parent.mkdir(parents=True, exist_ok=True)
        (project / name).write_text(text)
    files = {
        "bin/busybox": Path(str(shutil.which("busybox"))).read_bytes(),
        "www/index.html": f"{SHOP_TEXT}\n".encode(),
        "data": random.Random(7).randbytes(megabytes * 10**6),  # noqa: S311
    }
    layer = image_tar(files, links={"bin/httpd": "busybox", "bin/sh": "busybox"})
    docker_archive("shop:1", layer, {"Cmd": ["/bin/httpd", "-f", "-h", "/www"]}, project / "shop.tar")


def cdh_image(project: Path, *options: str, seconds: float = IMAGE_SECONDS) -> Result:
    """Run `cdh image` in a user's project, with the tests' Consul."""
    program = [sys.executable, "-c", "from consul_docker_host.commands.cdh import main; main()"]
    environment = {**network_environment(), "PYTHONPATH": f"{ROOT / 'packaging'}:{ROOT}"}
    argv = [*program, "image", f"--with=consul={consul_package()}", *options]
    return run(argv, cwd=project, env=environment, timeout=seconds, check=False)


def shop_image() -> Path:
    """Return a cached qcow2 of Debian 13, never booted, whose service `shop` answers with SHOP_TEXT at port 80."""
    paths = sorted(path for pattern in IMAGE_SOURCES for path in ROOT.glob(pattern) if "__pycache__" not in path.parts)
    contents = [part for path in paths if path.is_file() for part in (str(path.relative_to(ROOT)), path.read_bytes())]
    key = content_key([consul_package().name, SHOP_TEXT, *SHOP_PROJECT.values(), *contents])
    image = cache_folder("disks") / f"shop-{key[:16]}.qcow2"
    with Lock(image.with_name("shop.lock")):
        if not image.exists():
            with tempfile.TemporaryDirectory(dir=image.parent) as folder:
                write_shop(Path(folder))
                done = cdh_image(Path(folder), "--no-proof", "--no-compress")
                assert done.returncode == 0, done.output
                image_of(Workspace(own=Path(folder))).replace(image)
        image.touch()
    return image
