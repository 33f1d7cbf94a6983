"""The article's scenario on a machine that cloud-init has set up, whichever snippet it got."""

import json
from collections.abc import Callable

from consul_docker_host.testbed.machine import Machine
from tests.support.first_boot.registry import APP
from tests.support.packages import ADDRESS, DIG, NAME

OUTSIDE_NAME, OUTSIDE_ADDRESS = "outside.example", "192.0.2.10"
CONSUL, SERVICE = "consul.service.consul", "web.service.consul"
PORT = 8080
RUN = f"docker run --detach --restart always --dns {ADDRESS} --env-file /etc/{NAME}/container.env"
# Returns what answers another machine at an address of this one, as {"tcp 8500", "udp 53"}.
Neighbour = Callable[[str], set[str]]


def cloud_init_status(machine: Machine, *, seconds: float = 60) -> dict:
    """Return what `cloud-init status` reports once it has ended."""
    text = machine.run("cloud-init status --wait --format json", check=False, seconds=seconds).stdout
    assert "{" in text, f"cloud-init has not ended\n{machine.report()}"
    return json.loads(text[text.index("{") :])


def cloud_init_output(machine: Machine) -> str:
    """Return the end of what the commands of the user data have printed."""
    return machine.output("tail -n 40 /var/log/cloud-init-output.log")


def assert_scenario(
    machine: Machine, own: str, neighbour: Neighbour, reboot: Callable[[], object], *, seconds: float = 60
) -> None:
    """Fail unless the machine at the address ``own`` works after its first boot and after a reboot.

    ``seconds`` is the timeout of each step.
    """
    assert_host(machine, own, seconds)
    machine.run(f"{RUN} --name web --env SERVICE_NAME=web --publish {PORT}:80 {APP}", seconds=seconds)
    machine.run(f"{RUN} --name client --stop-signal KILL {APP} sleep 86400", seconds=seconds)
    assert_containers(machine, own, seconds)
    assert_closed(own, neighbour)
    print(f"{machine.name}: the first boot has passed")

    # Consul keeps its services over a reboot, so only a new one shows that containers are still registered.
    reboot()
    assert_host(machine, own, seconds)
    assert_containers(machine, own, seconds)
    machine.run(f"{RUN} --name late --env SERVICE_NAME=late --publish-all {APP}", seconds=seconds)
    wait_for_name(machine, "late.service.consul", own, seconds)
    machine.run("docker rm --force late", seconds=seconds)
    wait_for_name(machine, "late.service.consul", "", seconds)
    assert_closed(own, neighbour)


def assert_host(machine: Machine, own: str, seconds: float) -> None:
    """Check cloud-init's result, the address, Consul, the host's resolver and the environment."""
    status = cloud_init_status(machine, seconds=seconds)
    found = (status["status"], status["errors"], status.get("recoverable_errors", {}))
    assert found == ("done", [], {}), f"{found}\n{cloud_init_output(machine)}"
    assert f" {ADDRESS}/32 " in machine.output("ip -4 -o address show dev dummy0")
    wait_for_name(machine, CONSUL, own, seconds)
    assert machine.output(f"{DIG} {OUTSIDE_NAME} @{ADDRESS}") == OUTSIDE_ADDRESS
    for name, address in ((CONSUL, own), (OUTSIDE_NAME, OUTSIDE_ADDRESS)):
        resolves = f"getent ahostsv4 {name} | grep -q '^{address} '"
        machine.wait_until(resolves, seconds / 4, what=f"the host's own resolver finds {name}")
    login = machine.output(["env", "-i", "sh", "-lc", 'echo "$CONSUL_HTTP_ADDR"; consul members'], seconds=seconds)
    variable, _, member = login.splitlines()
    assert variable == f"{ADDRESS}:8500"
    assert member.split()[:3] == [machine.name, f"{own}:8301", "alive"]
    assert machine.failed_units() == ""


def assert_containers(machine: Machine, own: str, seconds: float) -> None:
    """Check that the container `client` finds `web`, outside names and Consul's API."""

    def in_client(line: str) -> str:
        return machine.output(["docker", "exec", "client", "sh", "-c", line], seconds=seconds)

    machine.wait_until('[ "$(docker ps --quiet --filter name=web --filter name=client | wc -l)" = 2 ]', seconds)
    wait_for_name(machine, SERVICE, own, seconds)
    assert in_client(f"resolve {SERVICE} {OUTSIDE_NAME}").split() == [SERVICE, own, OUTSIDE_NAME, OUTSIDE_ADDRESS]
    (entry,) = json.loads(in_client("wget -qO- http://$CONSUL_HTTP_ADDR/v1/catalog/service/web"))
    assert (entry["ServiceAddress"] or entry["Address"], entry["ServicePort"]) == (own, PORT)
    assert in_client(f"wget -qO- http://{SERVICE}:{PORT}/") == "the page"


def assert_closed(own: str, neighbour: Neighbour) -> None:
    """Check that a neighbour reaches the machine, but neither Consul's API nor DNS."""
    at_own = neighbour(own)
    assert at_own
    assert not at_own & {"tcp 8500", "tcp 8600", "udp 8600"}
    assert neighbour(ADDRESS) == set()


def wait_for_name(machine: Machine, name: str, address: str, seconds: float) -> None:
    """Wait until dnsmasq resolves a name to exactly this address; an empty one: to none."""
    question = f'found=$({DIG} {name} @{ADDRESS}) && [ "$found" = "{address}" ]'
    machine.wait_until(question, seconds, what=f"{name} is {address or 'gone'}")
