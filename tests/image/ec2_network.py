"""Guests that take themselves for EC2 instances, in a private network with a metadata service and moto.

The services listen in an unnamed network namespace, whose only interface is a port of the guests' switch. So nothing on
this machine has or reaches their addresses, and a guest reaches nothing else.
"""

import contextlib
import ctypes
import fcntl
import http.server
import json
import os
import select
import socket
import ssl
import struct
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from moto.ec2.models import ec2_backends
from moto.moto_server.werkzeug_app import DomainDispatcherApplication, create_backend_app
from werkzeug.serving import make_server

from consul_docker_host.core.run import run
from consul_docker_host.image.boot_test import EMULATORS, Machine
from consul_docker_host.testbed.speed import scaled
from tests.image.kit import Booted
from tests.image.local_aws import ACCOUNT, REGION
from tests.support.machines.kvm import has_kvm
from tests.support.machines.lan import METADATA, NETWORK, ROUTER_MAC, address_of, mac_of, running_lan

SERVICES, PORT = f"{NETWORK}.3", 99
NAMES = [f"{service}.{REGION}.amazonaws.com" for service in ("autoscaling", "ec2", "s3", "ssm")]
CLONE_NEWNET, TUNSETIFF, TAP_WITHOUT_HEADER = 0x40000000, 0x400454CA, 0x1002
COMMAND_SECONDS = 600
# Runs the test's commands in a guest, from early in its boot.
AGENT = """
import json, subprocess, time
port = open("/dev/virtio-ports/commands", "r+b", 0)
while True:
    if not (line := port.readline()):
        time.sleep(0.5)
        continue
    done = subprocess.run(["sh", "-ec", json.loads(line)], capture_output=True, text=True, errors="replace")
    rest = json.dumps([done.returncode, done.stdout, done.stderr]).encode() + b"\\n"
    while rest:
        rest = rest[port.write(rest):]
"""


def colons(mac):
    return ":".join(f"{byte:02x}" for byte in mac)


class Metadata(http.server.BaseHTTPRequestHandler):
    """IMDSv2: each guest gets its own values, and the listing of a directory."""

    def do_PUT(self):
        """Give a token."""
        self.answer(200, b"token")

    def do_GET(self):
        """Give a value for the token."""
        values, path = self.server.guests[self.client_address[0]], self.path.strip("/").partition("/")[2]
        below = [name.removeprefix(f"{path}/").partition("/") for name in values if name.startswith(f"{path}/")]
        text = values.get(path) or "\n".join(sorted({name + slash for name, slash, _ in below}))
        if self.headers["X-aws-ec2-metadata-token"] != "token":
            self.answer(401, b"")
        else:
            self.answer(200 if text else 404, text.encode())

    def answer(self, status, body):
        """Send a response."""
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("X-aws-ec2-metadata-token-ttl-seconds", "21600")  # Consul refuses a token without it
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        """Keep a failure's report short."""


@dataclass
class Instance:
    """A running guest."""

    identity: str
    address: str
    machine: Booted

    def attempt(self, command, seconds=COMMAND_SECONDS):
        """Run a command as root; return its exit code, its output and its errors."""
        with socket.socket(socket.AF_UNIX) as port:
            port.settimeout(scaled(seconds))
            port.connect(str(self.machine.folder / "commands"))
            port.sendall(json.dumps(command).encode() + b"\n")
            with port.makefile() as answers:
                return json.loads(answers.readline())

    def run(self, command, seconds=COMMAND_SECONDS):
        """Return the output of a command that must succeed."""
        code, output, errors = self.attempt(command, seconds)
        assert code == 0, f"{self.machine.name}: {command}\n{output}{errors}"
        return output.strip()

    def wait_until(self, condition, seconds=900):
        """Wait for a command to succeed in the guest, or for a function to return something."""
        end = time.monotonic() + scaled(seconds)
        while not (condition() if callable(condition) else self.attempt(condition)[0] == 0):
            assert time.monotonic() < end, f"{condition}\n{self.machine.report()}"
            time.sleep(5)


class Cloud:
    """The network, in which `launch` starts instances."""

    def __init__(self, folder, lan, stack):
        self.folder, self.lan, self.stack, self.guests = folder, lan, stack, {}
        self.certificate = folder / "aws.pem"

    def cloud_config(self):
        """Return what a guest needs for the test: its agent, trust in the mock, and patience with an emulator."""
        patience = "CONSUL_DOCKER_HOST_PATIENCE=10"
        agent = ["systemd-run", "--no-block", "--property=DefaultDependencies=no", "python3", "-c", AGENT]
        trust = {"path": "/etc/ssl/certs/ca-certificates.crt", "content": self.certificate.read_text()}
        return {
            "bootcmd": [f"systemctl set-environment {patience}", agent],
            "write_files": [trust],
            "runcmd": [f"export {patience}"],
        }

    def launch(self, image, identity, user_data, group=""):
        """Boot an image as one of moto's instances."""
        number = len(self.guests) + 1
        address, mac, folder = address_of(number), colons(mac_of(number)), self.folder / f"guest{number}"
        ec2_backends[ACCOUNT][REGION].get_instance(identity).nics[0].private_ip_address = address
        role = {"Code": "Success", "AccessKeyId": "test", "SecretAccessKey": "test", "Token": "test"}
        interface = {"device-number": "0", "local-ipv4s": address, "subnet-ipv4-cidr-block": f"{NETWORK}.0/24"}
        values = {
            "instance-id": identity,
            "local-hostname": f"ip-{address.replace('.', '-')}.{REGION}.compute.internal",
            "placement/availability-zone": f"{REGION}a",
            "placement/region": REGION,
            "services/domain": "amazonaws.com",
            "iam/security-credentials/role": json.dumps(role | {"Expiration": "2099-01-01T00:00:00Z"}),
            **{f"network/interfaces/macs/{mac}/{key}": value for key, value in (interface | {"vpc-id": "1"}).items()},
            **({"tags/instance/aws:autoscaling:groupName": group} if group else {}),
        }
        self.guests[address] = {
            **{f"meta-data/{key}": value for key, value in values.items()},
            "dynamic/instance-identity/document": json.dumps({"instanceId": identity, "region": REGION}),
            "user-data": user_data.decode(),
        }
        folder.mkdir()
        run(["qemu-img", "create", "-q", "-f", "qcow2", "-b", str(image), "-F", "qcow2", str(folder / "disk.qcow2")])
        (folder / "vars.fd").write_bytes(Path(EMULATORS["amd64"][3]).read_bytes())
        (folder / "seed.img").write_bytes(bytes(4096))
        # cloud-init knows EC2 by this UUID.
        uuid = f"ec200000-0000-4000-8000-{number:012}"
        devices = (
            *("-netdev", self.lan.netdev(number), "-device", f"virtio-net-pci,netdev=lan,mac={mac},romfile="),
            *("-smbios", f"type=1,manufacturer=Amazon EC2,uuid={uuid},serial={uuid}"),
            *("-chardev", f"socket,id=commands,path={folder / 'commands'},server=on,wait=off"),
            *("-device", "virtio-serial-pci", "-device", "virtserialport,chardev=commands,name=commands"),
        )
        hardware = Machine(architecture="amd64", is_emulated=not has_kvm())
        machine = Booted(name=identity, folder=folder, machine=hardware, network=devices)
        self.stack.callback(machine.cut_power)
        machine.switch_on()
        instance = Instance(identity, address, machine)
        instance.wait_until((folder / "commands").exists, 30)
        return instance

    def listen(self):
        """Move the calling thread into a new network namespace, and return its interface and its servers."""
        key = self.folder / "aws.key"
        request = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
        request += ["-subj", "/CN=mock", "-addext", "keyUsage=digitalSignature,keyCertSign"]
        request += ["-addext", f"subjectAltName={','.join(f'DNS:{name}' for name in NAMES)}"]
        run([*request, "-keyout", str(key), "-out", str(self.certificate)])
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.certificate, key)

        assert ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0, "a network namespace needs root"
        tap = os.open("/dev/net/tun", os.O_RDWR)
        self.stack.callback(os.close, tap)
        fcntl.ioctl(tap, TUNSETIFF, struct.pack("16sH22x", b"cloud", TAP_WITHOUT_HEADER))
        # With the router's hardware address it gets what a guest sends to the metadata service.
        run(["ip", "link", "set", "cloud", "address", colons(ROUTER_MAC), "up"])
        for address in (f"{SERVICES}/24", METADATA):
            run(["ip", "address", "add", address, "dev", "cloud"])
        metadata = http.server.ThreadingHTTPServer((METADATA, 80), Metadata)
        metadata.guests = self.guests
        moto = make_server(SERVICES, 443, DomainDispatcherApplication(create_backend_app), threaded=True)
        # A guest that is switched off during its handshake must not block the others.
        moto.socket = context.wrap_socket(moto.socket, server_side=True, do_handshake_on_connect=False)
        return tap, (metadata, moto)

    def plug_in(self, tap):
        """Carry frames between the interface and the switch."""
        self.lan.netdev(PORT)
        wire = self.stack.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        wire.bind(str(self.folder / f"guest-{PORT}"))
        is_over = threading.Event()

        def carry():
            while not is_over.is_set():
                ready, _, _ = select.select([tap, wire], [], [], 0.5)
                if tap in ready:
                    wire.sendto(os.read(tap, 65536), str(self.folder / f"switch-{PORT}"))
                if wire in ready:
                    os.write(tap, wire.recv(65536))

        thread = threading.Thread(target=carry)
        thread.start()
        self.stack.callback(thread.join)
        self.stack.callback(is_over.set)


@contextlib.contextmanager
def running_cloud(folder):
    """Give the network; its moto has the data of this process."""
    with running_lan(folder) as lan, contextlib.ExitStack() as stack:
        lan.names.update(dict.fromkeys(NAMES, SERVICES))
        lan.lease = 24 * 3600
        cloud = Cloud(folder, lan, stack)
        with ThreadPoolExecutor(1) as other_thread:
            tap, servers = other_thread.submit(cloud.listen).result()
        cloud.plug_in(tap)
        for server in servers:
            threading.Thread(target=server.serve_forever, daemon=True).start()
            stack.callback(server.server_close)
            stack.callback(server.shutdown)
        yield cloud
