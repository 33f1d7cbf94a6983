"""Containers of rootless engines reach the address: for the guard they are programs of the host.

Podman starts pasta for their network, and slirp4netns before its version 5. Rootless Docker has either.
"""

import subprocess
import sys

import pytest

from consul_docker_host.core.workspace import cache_folder
from consul_docker_host.testbed.speed import scaled
from tests.host.conftest import FakeHost, needs_root
from tests.host.wires import make_network
from tests.support.programs.unpacked import unpack

GUARD = "usr/lib/consul-docker-host/guard"
ADDRESS = "169.254.1.1"
ASK = f"curl --silent --head --max-time 2 --retry 9 --retry-delay 1 --retry-all-errors http://{ADDRESS}:8500/"
# HTTPServer would first look for the name of the address.
SERVE = f"""
from http.server import SimpleHTTPRequestHandler
from socketserver import TCPServer
TCPServer(("{ADDRESS}", 8500), SimpleHTTPRequestHandler).serve_forever()
"""
# Any user may open the device on most machines, and pasta does not run as root.
PREPARE = """
set -e
mount -t tmpfs tmpfs /mnt
mknod -m 666 /mnt/tun c 10 200
mount --bind /mnt/tun /dev/net/tun
export HOME=/ LD_LIBRARY_PATH=$(dirname "$(find "$1" -name 'libslirp.so.0')")
"""
# Both with the options of Podman.
ENGINES = {
    "pasta": """
exec setpriv --reuid=65534 --regid=65534 --clear-groups "$1/usr/bin/pasta" --config-net --dns-forward 169.254.1.1 \
    --no-map-gw -t none -u none -T none -U none -- bash -c "$2"
""",
    "slirp4netns": """
unshare --net sleep 20 &
container=$!
sleep 0.5
"$1/usr/bin/slirp4netns" --disable-host-loopback --mtu=65520 --configure "$container" tap0 >/dev/null &
trap 'kill $! $container' EXIT
until nsenter --net="/proc/$container/ns/net" ip route | grep -q default; do sleep 0.1; done
nsenter --net="/proc/$container/ns/net" bash -c "$2"
""",
}


@pytest.mark.slow
@needs_root
@pytest.mark.parametrize("engine", ENGINES)
def test_the_guard_takes_their_containers_for_programs_of_the_host(host: FakeHost, engine: str) -> None:
    programs = cache_folder("rootless") / "unpacked"
    unpack(programs, "passt", "slirp4netns", "libslirp0")
    with make_network() as network:
        # The engines take the network of the default route.
        subprocess.run(["ip", "-n", network.host, "route", "add", "default", "via", "10.99.0.2"], check=True)
        host.call(GUARD, "up", netns=network.host)
        inside = ["ip", "netns", "exec", network.host, "unshare", "--mount", "bash", "-c", PREPARE + ENGINES[engine]]
        serve = ["ip", "netns", "exec", network.host, sys.executable, "-c", SERVE]
        with subprocess.Popen(serve, cwd="/mnt", stderr=subprocess.DEVNULL) as server:
            try:
                argv = [*inside, "engine", str(programs), ASK]
                done = subprocess.run(argv, check=False, capture_output=True, text=True, timeout=scaled(40))
            finally:
                server.terminate()
        assert " 200 OK" in done.stdout, done.stderr
