"""A reader follows "Put a proxy in front of a service" while another machine sends requests.

No registry can be asked: `nginx` is busybox, which ends at once at a signal, and `traefik` has only the real program.
"""

import json
import re
import shutil
import sys
import time
from contextlib import contextmanager
from pathlib import Path

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.testbed.consul_binary import VARIABLE, VERSION
from consul_docker_host.testbed.speed import scaled
from tests.deploy.kit import CDH
from tests.support import members
from tests.support.containers import application
from tests.support.containers.application import GUIDE, Consumer, reboot
from tests.support.documented import is_shown, replaced, steps
from tests.support.inventory import new_key, write_ssh_config
from tests.support.machines.hosts import image_tar
from tests.support.packages import NAME
from tests.support.plans import NEXT_PLAN, assert_empty, deploys_in

pytestmark = [
    pytest.mark.only_on("debian-13"),
    pytest.mark.sequence,
    pytest.mark.timeout(1200),
    pytest.mark.needs("micromamba"),
]
SERVER = b"""#!/bin/sh
trap exit TERM
[ ! -e /slow ] || sleep 4
mkdir -p /www && echo web:80 >/www/index.html && httpd -h /www
sleep 3600 &
wait
"""
# The workstation's programs. It has no engine with these images, so it uses that of host-1.
PROGRAMS = f"""
cdh() {{ "$PYTHON" {CDH[0]} '{CDH[1]}' "$@"; }}
scp() {{ command scp -F ssh_config "$@"; }}
docker() {{ [ "$1" = pull ] || ssh -F ssh_config "$ENGINE" docker "$@"; }}
"""
DEPLOY = "cdh deploy --inventory fleet.py"
NEW_VERSION = f"""sed -i s/nginx:1.29/nginx:1.30/ shop/compose.yaml
sed -i s/1.0.0/1.1.0/ cdh.toml
cdh build
{DEPLOY}
"""
# The way back without a kept package.
FORMER_VERSION = f"""sed -i '/command:/d; s/nginx:.*/nginx:1.29/' shop/compose.yaml
sed -i s/1.1.0/1.0.0/ cdh.toml
cdh build
{DEPLOY} --allow {NAME}
"""
# The package keeps its version, so only its content differs.
BREAK = """echo '    command: [/bin/sh, -c, "echo no database; exit 3"]' >>shop/compose.yaml; cdh build"""
MANY = """services:
  one: {image: "nginx:1.28", ports: ["80"]}
  slow:
    image: nginx:1.28
    ports: ["80"]
    labels: {SERVICE_NAME: slow, SERVICE_CHECK_STARTING: critical}
    healthcheck: {test: [CMD, test, -e, /ready], interval: 1s, start_period: 20m}
"""
RANDOM_PORT = re.compile(r":3\d{4}\b")


@pytest.fixture(scope="module")
def hosts(lab, settled, upstream, installer):
    image = application.settled_with_ssh(lab, installer)
    with (
        members.fresh_hosts(lab, image, upstream, "host-1", "host-2") as (first, second),
        lab.host(settled, name="visitor", resolv_conf=upstream.resolv_conf) as visitor,
    ):
        members.form([first], [second])
        for host in (first, second):
            for version in ("1.28", "1.29"):
                load_server(host, version)
        application.load_traefik(first)
        yield {host.name: host for host in (first, second, visitor)}


def load_server(host, version, *marks):
    files = {"bin/busybox": Path(str(shutil.which("busybox"))).read_bytes(), "bin/app": SERVER}
    files |= dict.fromkeys(("version", *marks), version.encode())
    links = {f"bin/{name}": "busybox" for name in ("httpd", "mkdir", "sh", "sleep", "test")}
    application.load(host, f"nginx:{version}", image_tar(files, links=links), '["/bin/sh", "/bin/app"]')


def addresses_of(hosts):
    return {"10.0.0.1": hosts["host-1"].address(), "10.0.0.2": hosts["host-2"].address()}


def follow(hosts, step):
    addresses = addresses_of(hosts)
    host, block = hosts[step.host], replaced(step.block, addresses)
    shown = RANDOM_PORT.sub(":PORT", replaced(step.output, addresses))
    if block == "systemctl reboot\n":
        reboot(host)
    elif shown:
        host.wait_until(
            lambda: is_shown(RANDOM_PORT.sub(":PORT", host.run(block, check=False).stdout), shown), 60, what=shown
        )
    else:
        host.run(["bash", "-lec", f"cd /root\n{block}"], seconds=180)


def instances(host, name):
    return json.loads(host.run(f"{NAME} services --all {name} --json", check=False).stdout)["instances"]


@pytest.fixture(scope="module")
def changes(hosts):
    """Give the steps that update and reboot by hand, after the hosts' other steps."""
    every = [step for step in steps(GUIDE) if step.host in hosts]
    changes = [step for step in every if "drain" in step.block or "reboot" in step.block]
    assert [step.host for step in changes] == ["host-1", "host-2", "host-2"]
    for step in every:
        if step not in changes:
            follow(hosts, step)
    return changes


def test_the_guide_leads_to_a_url_and_no_request_is_lost(hosts, changes):
    proxy = hosts["host-1"].address()
    visitor = Consumer(hosts["visitor"], "20", "600", f"Traefik=web@{proxy}:80", f"HAProxy=web@{proxy}:8001")
    time.sleep(3)
    begin = time.monotonic()
    for step in changes:
        follow(hosts, step)
        # A reader needs a moment to get to the next host.
        hosts["host-1"].wait_until(
            lambda: [each["health"] for each in instances(hosts["host-1"], "web")] == ["passing"] * 2, 90
        )
    time.sleep(4)
    seen = visitor.since(begin)
    hosts["visitor"].run("systemctl stop consumer")
    assert len(seen) > 400
    assert [each for each in seen if each["answers"] != ["web:80"]] == []
    for name in ("host-1", "host-2"):
        assert hosts[name].output("docker inspect --format {{.Config.Image}} shop-web-1") == "nginx:1.29"


def test_check_reaches_the_service_from_a_container(hosts):
    hosts["host-2"].wait_until(f"{NAME} check | grep '^ok .*container .*they reach the service web'", 60)


def test_a_rotation_loses_no_request_and_containers_still_come_and_go(hosts):
    first, second = hosts["host-1"], hosts["host-2"]
    proxy = first.address()
    visitor = Consumer(hosts["visitor"], "20", "600", f"Traefik=web@{proxy}:80", f"HAProxy=web@{proxy}:8001")
    time.sleep(3)
    begin = time.monotonic()
    first.run([NAME, "rotate"], seconds=members.SECONDS)
    members.join(second, members.token(first))
    first.run([NAME, "rotate", "--finish"], seconds=members.SECONDS)
    time.sleep(4)
    seen = visitor.since(begin)
    hosts["visitor"].run("systemctl stop consumer")
    print(len(seen), "requests")
    assert len(seen) > 100
    assert [each for each in seen if each["answers"] != ["web:80"]] == []
    for verb, expected in (("stop", ["host-1"]), ("start", ["host-1", "host-2"])):
        second.run(["docker", verb, "shop-web-1"])
        first.wait_until(lambda expected=expected: [each["host"] for each in instances(first, "web")] == expected, 8)


@pytest.fixture(scope="module")
def workstation(hosts, changes, tmp_path_factory):
    """Give a function that runs commands in the reader's project. From now on, the server needs 4 s to listen."""
    directory = tmp_path_factory.mktemp("workstation")
    # A look-up by name needs a member of the cluster.
    hosts["visitor"].run(members.MAKE_FRESH, seconds=members.SECONDS)
    members.join(hosts["visitor"], members.token(hosts["host-1"]))
    key = new_key(directory)
    for host in (hosts["host-1"], hosts["host-2"]):
        host.put("/root/.ssh/authorized_keys", key, mode=0o600)
        host.run("sed -i s/nginx:1.28/nginx:1.29/ /root/shop/compose.yaml")
        for version in ("1.29", "1.30"):
            load_server(host, version, "slow")
    write_ssh_config(directory, cdh_patience=round(scaled(30)))
    environment = {"PYTHON": sys.executable, "PYTHONPATH": f"{ROOT}/packaging:{ROOT}", **Workspace().bytecode}
    environment |= {"ENGINE": hosts["host-1"].address(), VARIABLE: VERSION}

    def shell(block, *, check=True):
        argv = ["bash", "-ec", PROGRAMS + replaced(block, addresses_of(hosts))]
        done = run(argv, cwd=directory, env=environment, timeout=scaled(900), check=False)
        print(done.output)
        assert not check or done.returncode == 0, done.output
        for line in deploys_in(block)[-1:] if done.returncode == 0 else ():
            assert_empty(shell(" ".join((line, *NEXT_PLAN)), check=False))
        return done

    shell("for host in 10.0.0.1 10.0.0.2; do ssh -F ssh_config $host true; done")
    return shell


def guide(text):
    """Return the workstation's only block with this text."""
    (block,) = [step.block for step in steps(GUIDE) if step.host == "workstation" and text in step.block]
    return block


@contextmanager
def requests(hosts):
    """Send requests during the block; afterwards the list has those that were lost."""
    visitor = hosts["visitor"]
    consumer = Consumer(visitor, "10", "1200", f"Traefik=web@{hosts['host-1'].address()}:80", "by name=web@SRV")
    consumer.wait_until(lambda seen: all(each["answers"] for each in seen), 30, "requests are answered")
    begin, lost = time.monotonic(), []
    yield lost
    time.sleep(4)
    seen = consumer.since(begin)
    visitor.run("systemctl stop consumer")
    assert len(seen) > 15 * (time.monotonic() - begin - 2)
    lost += [each for each in seen if each["answers"] != ["web:80"]]
    print(len(lost), "of", len(seen), "requests are lost")


def containers(hosts, field="{{.Config.Image}}"):
    return [hosts[name].output(["docker", "inspect", "--format", field, "shop-web-1"]) for name in ("host-1", "host-2")]


def test_the_packaged_project_passes_cdh_test(workstation):
    assert "shop" in workstation(guide("cdh test")).stdout


def test_the_package_takes_over_the_hand_started_project_and_loses_no_request(hosts, workstation):
    with requests(hosts) as lost:
        workstation(guide("deploy.init"))
    assert lost == []
    directories = containers(hosts, '{{index .Config.Labels "com.docker.compose.project.working_dir"}}')
    assert directories == [f"/var/lib/{NAME}-applications/shop"] * 2


def test_a_deploy_of_a_new_version_loses_no_request(hosts, workstation):
    with requests(hosts) as lost:
        workstation(NEW_VERSION)
    assert lost == []
    assert containers(hosts) == ["nginx:1.30"] * 2


@pytest.mark.long
def test_a_broken_version_stops_at_its_first_host_and_the_former_one_repairs_it(hosts, workstation):
    untouched = containers(hosts, "{{.Id}}")[1]
    workstation(BREAK)
    with requests(hosts) as lost:
        stopped = workstation(DEPLOY, check=False)
        assert stopped.returncode == 1
        assert re.search(r"application: shop: shop-web-1 .*its log: .*no database", stopped.stdout)
        assert f"stopped at server {hosts['host-1'].address()}; 1 host was not tried" in stopped.stdout
        assert containers(hosts, "{{.Id}}")[1] == untouched
        status = workstation("cdh deploy.status --inventory fleet.py", check=False)
        assert (status.returncode, "no database" in status.stdout) == (1, True)
        workstation(FORMER_VERSION)
    assert lost == []
    assert containers(hosts) == ["nginx:1.29"] * 2


@pytest.mark.long
def test_a_broken_client_is_repaired_before_the_server_with_the_last_instance(hosts, workstation):
    workstation(BREAK)
    assert workstation(f"{DEPLOY} --limit clients", check=False).returncode == 1
    workstation("sed -i '/command:/d; s/nginx:1.29/nginx:1.30/' shop/compose.yaml; cdh build")
    with requests(hosts) as lost:
        assert "whose application fails" in workstation(DEPLOY).stdout
    assert lost == []
    assert containers(hosts) == ["nginx:1.30"] * 2


@pytest.mark.usefixtures("workstation")
def test_a_program_that_stops_serving_without_a_drain_does_lose_requests(hosts):
    with requests(hosts) as lost:
        hosts["host-1"].run("docker exec shop-web-1 busybox killall httpd && sleep 2 && docker restart shop-web-1")
    assert "by name" in {each["target"] for each in lost}


@pytest.mark.long
def test_a_host_never_starts_an_application_that_its_inventory_excludes(hosts, workstation):
    workstation(
        """mkdir news && echo 'services: {news: {image: "nginx:1.28"}}' >news/compose.yaml
        printf '[[applications]]\\nname = "news"\\ndirectory = "news"\\n' >>cdh.toml
        echo 'cdh_applications = ["shop"]' >group_data/clients.py
        echo 'cdh_applications = ["all"]' >group_data/servers.py
        cdh build"""
    )
    before = containers(hosts, "{{.Id}}")
    workstation(DEPLOY)
    assert containers(hosts, "{{.Id}}") == before
    was_started = f"test -e /var/lib/{NAME}-applications/news"
    assert [hosts[name].run(was_started, check=False).returncode for name in ("host-1", "host-2")] == [0, 1]
    workstation(f"echo 'cdh_applications = []' >group_data/servers.py; {DEPLOY}")
    assert hosts["host-1"].output("docker ps --all --format {{.Names}}") == "traefik"


@pytest.fixture(scope="module")
def projects(hosts):
    hosts["host-2"].put("/root/many/compose.yaml", MANY)
    hosts["host-2"].run("docker compose --project-directory /root/many up --detach", seconds=180)


@pytest.mark.usefixtures("projects")
def test_services_says_which_name_several_projects_share(hosts):
    assert "several projects" not in hosts["host-2"].output([NAME, "services"])
    first = hosts["host-1"]
    first.put("/root/blog/compose.yaml", 'services: {front: {image: "nginx:1.28", ports: ["80"]}}\n')
    first.run("docker compose --project-directory /root/blog up --detach")
    first.wait_until(f"{NAME} services | grep '^nginx is the name of containers of several projects (blog, many)'", 20)
    first.run(f"{NAME} set REGISTRATOR_OPTIONS='-name-from project-service'")
    first.wait_until(lambda: [each["host"] for each in instances(first, "blog-front")] == ["host-1"], 30)
    assert "several projects" not in first.output([NAME, "services"])


@pytest.mark.parametrize("level", ["dns", "open"])
@pytest.mark.usefixtures("projects")
def test_every_host_lists_a_container_that_is_kept_out_until_it_is_healthy(hosts, level):
    hosts["host-2"].run([NAME, "set", f"CONSUL_ACCESS={level}"], seconds=120)
    for host in (hosts["host-1"], hosts["host-2"]):
        host.wait_until(f"{NAME} services --all | grep -E '^slow +host-2 .* critical .*HEALTHCHECK.*starting'", 30)
        assert host.run("getent hosts slow.service.consul", check=False).returncode == 2


def test_the_slow_container_is_in_dns_once_it_is_healthy(hosts):
    hosts["host-2"].run("docker exec many-slow-1 mkdir /ready")
    hosts["host-1"].wait_until("getent hosts slow.service.consul", 30)
