"""An image has the package, and each host setting that the real cloud-init writes takes effect in the first boot.

tests/support/first_boot/host_keys.py has the values and the probes.
"""

import base64
import contextlib
import itertools
import json
import sys

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.image.ordering import PRELOAD_UNIT
from consul_docker_host.testbed.bases import with_engine
from consul_docker_host.testbed.consul import consul_image
from consul_docker_host.testbed.images import prepare, put_bytes, put_file, temporary_image
from consul_docker_host.testbed.lab import reboot
from tests.host.consul.test_outage_servers import make_certificates
from tests.image.kit import write_shop
from tests.support.containers.application import DEBIAN
from tests.support.first_boot.containers import script
from tests.support.first_boot.host_keys import AGENT, BY_COMMAND, BY_FILE, CLIENT, FILES, SERVER, TOKENS
from tests.support.first_boot.scenario import cloud_init_output, cloud_init_status
from tests.support.first_boot.seed import seed
from tests.support.members import init, token
from tests.support.packages import NAME
from tests.support.user_data import SETTINGS

pytestmark = [pytest.mark.long, pytest.mark.only_on("debian-13"), pytest.mark.timeout(1200)]

UNIT = f"{NAME}-user-data.service"
# Each baked image needs a tag of its own, because the tag is removed with it.
NUMBERS = itertools.count()
PROGRAMS = ("cloud-init", "docker.io", "docker-cli", "docker-compose")
BAKE = f"""
DEBIAN_FRONTEND=noninteractive apt-get install --yes /var/tmp/own.deb
systemctl enable {PRELOAD_UNIT}
echo 'network: {{config: disabled}}' >/etc/cloud/cloud.cfg.d/91-network.cfg
"""
INTERFACE = """
ip link add second0 type veth peer name second1
ip address add 192.0.2.7/24 dev second0
ip link set second0 up
ip link set second1 up
"""


def by_write_files(**options):
    def config(files):
        entries = [{"path": path, "content": text, "permissions": "0600", **options} for path, text in files.items()]
        return {"write_files": entries}

    return config


def by_commands(key, *afterwards):
    def config(files):
        encoded = {path: base64.b64encode(text.encode()).decode() for path, text in files.items()}
        writes = [f"(umask 077; echo {text} | base64 -d >>{path})" for path, text in encoded.items()]
        return {key: [f"mkdir -p {FILES}", *writes, *afterwards]}

    return config


WAYS = {
    "write_files": by_write_files(),
    "append": by_write_files(append=True),
    "defer": by_write_files(defer=True),
    "bootcmd": by_commands("bootcmd"),
    "runcmd": by_commands("runcmd"),
    # No service starts before bootcmd has ended, so a command that waited for Consul would run into its timeout.
    "bootcmd-apply": by_commands("bootcmd", f"timeout 55 {NAME} apply"),
    "runcmd-apply": by_commands("runcmd", f"systemctl start {NAME}.target && {NAME} apply"),
}


@contextlib.contextmanager
def baked(lab, bases, project, settings):
    """Give an image that was never booted, with a package whose application no host runs by default."""
    write_shop(project)
    for name, text in {"cdh.toml": settings, "shop/compose.yaml": '      proxy.port: "80"\n'}.items():
        (project / name).write_text((project / name).read_text() + text)
    cdh = [sys.executable, "-c", "from consul_docker_host.commands.cdh import main; main()"]
    run([*cdh, "build.deb", "--backend=nfpm"], cwd=project, env={"PYTHONPATH": f"{ROOT}/packaging:{ROOT}"})

    def bake(container):
        unit = f"etc/systemd/system/{PRELOAD_UNIT}"
        put_bytes(container, f"/{unit}", (ROOT / "packaging/images/every" / unit).read_bytes())
        put_file(container, "/var/tmp/own.deb", next(project.glob("dist/*.deb")))
        put_file(container, f"/var/lib/{NAME}/preload/shop.tar", project / "shop.tar")
        prepare(container, script("cloud_image.sh") + BAKE, seconds=600)

    base = consul_image(lab.client, with_engine(lab.client, bases.host(*PROGRAMS)), DEBIAN)
    with temporary_image(lab.client, base, f"user-data-{next(NUMBERS)}", bake) as tag:
        yield tag


@pytest.fixture(scope="module")
def image(lab, bases, tmp_path_factory):
    with baked(lab, bases, tmp_path_factory.mktemp("project"), '[docker]\napplications = ["none"]\n') as tag:
        yield tag


@pytest.fixture(scope="module")
def secrets(tmp_path_factory):
    """Give the files that the keys name."""
    folder = make_certificates(tmp_path_factory.mktemp("tls"))
    names = {"ca": "consul-agent-ca", "cert": "dc1-server-consul-0", "key": "dc1-server-consul-0-key"}
    files = {f"{name}.pem": (folder / f"{file}.pem").read_text() for name, file in names.items()}
    return {**files, **TOKENS, "gossip": base64.b64encode(bytes(range(32))).decode()}


@pytest.fixture(scope="module")
def boot(lab, upstream):
    """Give a function that boots a machine with the settings of a table, and waits for the end of that boot."""
    numbers = itertools.count(1)

    @contextlib.contextmanager
    def booted(image, table, way, files):
        written = {f"{FILES}/{name}": text for name, text in files.items()}
        written[SETTINGS] = "".join(f"{key}='{effect.value}'\n" for key, effect in table.items())
        config = way(written)
        config["bootcmd"] = [INTERFACE, *config.get("bootcmd", [])]
        name = f"host-{next(numbers)}"
        user_data = seed(name, f"#cloud-config\n{json.dumps(config)}")
        with lab.host(image, name=name, resolv_conf=upstream.resolv_conf, files=user_data, seconds=240) as host:
            assert cloud_init_status(host)["errors"] == [], cloud_init_output(host)
            yield host

    return booted


def assert_effects(host, table):
    for key, effect in table.items():
        host.wait_until(effect.probe, 45, what=f"{key} has taken effect")
    assert "ordering cycle" not in host.output("journalctl -b -o cat")
    assert host.failed_units() == ""


def assert_nothing_is_left_to_apply(host):
    assert json.loads(host.output([NAME, "plan", "--json"]))["changes"] == []


@pytest.mark.parametrize("way", WAYS)
def test_the_settings_of_a_server_take_effect(boot, image, secrets, way):
    with boot(image, SERVER, WAYS[way], secrets) as host:
        assert_effects(host, SERVER)
        assert_nothing_is_left_to_apply(host)


def test_the_settings_of_a_client_take_effect_and_a_later_boot_applies_nothing(boot, image, secrets):
    with boot(image, CLIENT, WAYS["defer"], secrets) as host:
        assert_effects(host, CLIENT)
        assert_nothing_is_left_to_apply(host)
        reboot(host)
        assert cloud_init_status(host)["status"] == "done"
        assert host.output(f"systemctl show --value --property=ExecMainPID,Job {UNIT}") == "0"


def test_the_image_of_an_agent_in_a_container_takes_effect(lab, bases, boot, tmp_path):
    settings = '[consul]\nrun = "container"\nimage = "localhost:2/consul:1.14.11"\n'
    with baked(lab, bases, tmp_path, settings) as image, boot(image, AGENT, WAYS["runcmd"], {}) as host:
        assert_effects(host, AGENT)


@pytest.fixture(scope="module")
def join_token(boot, image):
    with boot(image, {}, WAYS["append"], {}) as server:
        init(server)
        assert server.output(f"systemctl is-active {NAME}-upkeep.timer {NAME}-backup.timer | uniq") == "active"
        yield token(server)


@pytest.mark.parametrize(
    ("table", "way"),
    [
        pytest.param(BY_FILE, WAYS["append"], id="file"),
        pytest.param(BY_COMMAND, WAYS["runcmd"], id="command"),
        pytest.param(BY_FILE, by_commands("runcmd", f"{NAME} join"), id="join"),
    ],
)
def test_a_host_joins_with_a_token_from_user_data(boot, image, join_token, table, way):
    with boot(image, table, way, {"join": join_token}) as host:
        assert_effects(host, table)
        host.wait_until(f"{NAME} check", 60)


def test_apply_starts_the_units_that_the_generator_has_missed(boot, image):
    """Consul has started with these settings, so `apply` finds no file to change."""
    table = {**BY_FILE, "METRICS_FILE": SERVER["METRICS_FILE"], "BACKUP_DIR": SERVER["BACKUP_DIR"]}
    units = f"systemctl is-active {NAME}-join.service {NAME}-metrics.timer {NAME}-backup.timer | uniq"

    def without_our_unit(files):
        return {**WAYS["append"](files), "runcmd": [f"systemctl stop {UNIT}"]}

    with boot(image, table, without_our_unit, {}) as host:
        assert host.output(units) == "inactive"
        host.run([NAME, "apply"], seconds=120)
        assert host.output(units) == "active"
