"""Scenario: Nomad on a host with the package: its tasks find Consul, and what it registers stays its own.

The first host runs tasks without Docker, on the bridge that Nomad makes. On the second one Nomad starts containers
beside those of an administrator, and the package's own program registers the latter alone.
"""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from consul_docker_host.core import run
from consul_docker_host.testbed.bases import Bases
from consul_docker_host.testbed.consul import consul_image
from consul_docker_host.testbed.distributions import Distribution
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import put_file
from consul_docker_host.testbed.lab import Lab
from tests.install.native import native_command
from tests.support.containers.publishing import IMAGE, Publishing, publishing
from tests.support.containers.settled import ready_image
from tests.support.containers.upstream import Upstream
from tests.support.packages import ADDRESS, DIG, NAME, Installer
from tests.support.programs.nomad import nomad_program

pytestmark = [
    pytest.mark.long,
    pytest.mark.family("deb"),
    pytest.mark.runs_on("debian-13"),
    pytest.mark.needs("micromamba"),
]

# Nomad runs without control groups of its own, which may be read-only, and else would be left on the machine. For its
# bridge it permits forwarding, which a host in a container could not.
AGENT = "umount --recursive --lazy /sys/fs/cgroup; umount /proc/sys; exec {program} agent -config={settings}"
IN_NAMESPACE = ("unshare", "--mount", "--propagation=slave", "sh", "-c")
SETTINGS = """
data_dir = "{data}"
disable_update_check = true
advertise {{
  http = "{address}"
  rpc  = "{address}"
  serf = "{address}"
}}
server {{
  enabled          = true
  bootstrap_expect = 1
}}
client {{
  enabled  = true
  cni_path = "/usr/lib/cni"
  # The disk of the machine may be as full as it likes.
  gc_disk_usage_threshold = 100
  options = {{
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean"
  }}
}}
plugin "raw_exec" {{
  config {{
    enabled = true
  }}
}}
plugin "docker" {{
  config {{
    endpoint    = "unix://{socket}"
    infra_image = "{image}"
  }}
}}
"""
UNIT = f"""[Unit]
Description=Nomad
[Service]
ExecStart={" ".join(IN_NAMESPACE)} "{AGENT.format(program="nomad", settings="/etc/nomad.d")}"
KillMode=process
Restart=on-failure
[Install]
WantedBy=multi-user.target
"""
JOB = """
job "shop" {{
  group "shop" {{
    network {{
      mode = "{mode}"
      port "http" {{
        to = 8080
      }}
      {dns}
    }}
    service {{
      name = "shop"
      port = "http"
      check {{
        type     = "tcp"
        interval = "2s"
        timeout  = "2s"
      }}
    }}
    task "shop" {{
      driver = "{driver}"
      config {{
        {config}
      }}
      resources {{
        cpu    = 10
        memory = 32
      }}
    }}
  }}
}}
"""
# The task serves what it has found.
SHOP = f"""#!/bin/sh
cd "$NOMAD_TASK_DIR"
getent hosts consul.service.consul >name
curl --silent --max-time 5 http://{ADDRESS}:8500/v1/status/leader >leader
exec python3 -m http.server 8080
"""


HOST_ADDRESS = "10.1.2.3"
UPLINK = f"""
ip link add uplink type veth peer name far
ip address add {HOST_ADDRESS}/24 dev uplink
ip link set uplink up
ip link set far up
ip route add default via 10.1.2.1
"""


@pytest.fixture(scope="module")
def host(
    bases: Bases, lab: Lab, upstream: Upstream, distribution: Distribution, installer: Installer
) -> Iterator[Host]:
    """Give a host on which Nomad ran before the package came."""
    base = bases.host("containernetworking-plugins", "iptables")
    image = ready_image(lab, consul_image(lab.client, base, distribution), f"{distribution.name}-nomad", installer)
    with lab.host(image, name=f"{distribution.name}-nomad", resolv_conf=upstream.resolv_conf) as host:
        put_file(host.container, "/usr/bin/nomad", nomad_program(), mode=0o755)
        host.run("mkdir /etc/nomad.d")
        host.put("/usr/local/bin/docker", "#!/bin/sh\nexit 0\n", mode=0o755)
        settings = SETTINGS.format(address=host.address(), data="/opt/nomad", socket="/run/docker.sock", image=IMAGE)
        host.put("/etc/nomad.d/nomad.hcl", settings)
        host.put("/etc/systemd/system/nomad.service", UNIT)
        host.run("systemctl enable --now nomad")
        host.wait_until("nomad node status | grep -q ready", 60, what="Nomad is ready")
        yield host


def lines(host: Host) -> dict[str, dict[str, str]]:
    """Return the lines of the check by their names."""
    report = json.loads(host.run([NAME, "check", "--json"], check=False).stdout)
    return {item["name"]: item for item in report["links"]}


def test_the_install_leaves_the_registration_to_nomad(host: Host, installer: Installer) -> None:
    output = installer.install(host).output
    assert "nomad registers this host's containers, so ours is not started beside it" in output
    installer.become_server(host)
    assert not host.service(f"{NAME}-registrator").is_active
    assert host.service("nomad").is_active


def test_a_task_on_nomads_bridge_finds_consul_and_is_found(host: Host) -> None:
    host.put("/usr/local/bin/shop", SHOP, mode=0o755)
    dns = host.output([NAME, "env", "--nomad"])
    host.put(
        "/root/shop.hcl",
        JOB.format(mode="bridge", dns=dns, driver="raw_exec", config='command = "/usr/local/bin/shop"'),
    )
    # Nomad looks for Consul again and again, and places no service before it has found it.
    host.wait_until("nomad node status -self -verbose | grep -q consul.version", 60, what="Nomad has found Consul")
    host.run("nomad job run -detach /root/shop.hcl")
    host.wait_until(f"{DIG} shop.service.consul @{ADDRESS} | grep -qFx {host.address()}", 60, what="it is in DNS")
    port = host.output(f"{DIG} srv shop.service.consul @{ADDRESS}").split()[2]
    served = f"curl --silent --fail --max-time 5 http://{host.address()}:{port}"
    assert host.output(f"{served}/name").split() == [host.address(), "consul.service.consul"]
    assert host.output(f"{served}/leader") == f'"{host.address()}:8300"'


def test_the_check_and_the_plan_tell_who_registers(host: Host) -> None:
    found = lines(host)
    assert [name for name, item in found.items() if item["state"] != "ok"] == []
    assert found["registrator"]["text"].startswith("is not started: nomad registers the containers (")
    assert "nomad registers this host's containers" in host.output([NAME, "plan"])


def test_the_bridge_is_let_in_again_after_a_flush(host: Host) -> None:
    host.run("nft flush ruleset")
    host.wait_until(f"nft list table ip consul_docker_host | grep -q 'iifname \"{'nomad'}\"'", 10, what="it is let in")
    inside = "nsenter --net --target $(pgrep --oldest --full '^python3 -m http.server')"
    host.wait_until(f"{inside} {DIG} consul.service.consul @{ADDRESS} | grep -q {host.address()}", 10)


@pytest.fixture(scope="module")
def engine_host() -> Iterator[Publishing]:
    """Give a real engine beside a real Consul, with an address at which both publish."""
    with publishing() as made:
        run.run(made.inside("sh", "-ec", UPLINK))
        made.docker(f"tag {IMAGE} {IMAGE}:1")
        yield made
        # It would start its container again when that is removed.
        made.end("nomad")


def test_containers_of_nomad_are_registered_by_nomad_alone(engine_host: Publishing, tmp_path: Path) -> None:
    """Both look at the same engine; an administrator's container beside them has its service by the package."""
    host = engine_host
    settings = tmp_path / "nomad.hcl"
    data = host.folder / "nomad"
    settings.write_text(SETTINGS.format(address=HOST_ADDRESS, data=data, socket=host.socket, image=f"{IMAGE}:1"))
    agent = AGENT.format(program=nomad_program(), settings=settings)
    host.start("nomad", *IN_NAMESPACE, agent, environment={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"})
    client = host.inside(str(nomad_program()))
    host.wait_until(lambda: " ready" in run.run([*client, "node", "status"]).stdout, "Nomad is ready")
    argv, variables = native_command(
        tmp_path,
        socket=host.socket,
        consul="127.0.0.1:8500",
        settings=f"HOST_IP={HOST_ADDRESS}\nREGISTRATOR_ENGINE=native\n",
        subcommand="registrar",
    )
    host.start("registrar", *argv, environment=variables)
    config = f'image = "{IMAGE}:1"\nargs = ["httpd", "-f", "-p", "8080"]\nports = ["http"]'
    dns = f'dns {{\n  servers = ["{ADDRESS}"]\n}}'
    (tmp_path / "shop.hcl").write_text(JOB.format(mode="host", dns=dns, driver="docker", config=config))
    run.run([*client, "job", "run", "-detach", str(tmp_path / "shop.hcl")])
    host.wait_until(lambda: host.ask("health/service/shop?passing"), "Nomad has registered its container")
    host.docker(f"run --detach --name own --publish 80 {IMAGE}")

    host.wait_until(lambda: host.ask("catalog/service/tiny"), "the other container is registered")

    services = host.ask("agent/services")
    assert sorted(each["Service"] for name, each in services.items() if not name.startswith("_nomad-")) == [IMAGE]
    task = host.docker("ps --quiet --filter label=com.hashicorp.nomad.alloc_id")
    assert host.docker(f"exec {task} /bin/busybox cat /etc/resolv.conf") == f"nameserver {ADDRESS}"
