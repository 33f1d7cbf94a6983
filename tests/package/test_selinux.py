"""What Debian's own policy of SELinux, extended by the module of the package, allows at the package's files."""

import pytest

from consul_docker_host.package.plan import Plan
from consul_docker_host.package.plans import make_plan
from consul_docker_host.settings.load import project_settings
from tests.support.packages import NAME
from tests.support.programs.selinux import Policy, policy_with
from tests.unit.kit import copy_checkout

pytestmark = pytest.mark.slow

RUN = f"/run/{NAME}"


@pytest.fixture(scope="module")
def plan(tmp_path_factory: pytest.TempPathFactory) -> Plan:
    """Give the plan of the package."""
    work = copy_checkout(tmp_path_factory.mktemp("plan") / "checkout")
    return make_plan(project_settings(work), work)


@pytest.fixture(scope="module")
def policy(plan: Plan, tmp_path_factory: pytest.TempPathFactory) -> Policy:
    return policy_with(plan.tree / f"usr/share/{NAME}/{NAME}.cil", tmp_path_factory.mktemp("policy"))


def test_systemd_starts_each_program_outside_its_own_domain(plan: Plan, policy: Policy) -> None:
    programs = [entry.path for entry in plan.entries if entry.mode & 0o111 and entry.path.startswith("usr/lib/")]
    assert f"usr/lib/{NAME}/link" in programs
    assert {path for path in programs if policy.type_of(f"/{path}") != "bin_t"} == set()


def test_dnsmasq_reads_what_the_scripts_write_for_it(policy: Policy) -> None:
    folder = policy.type_of(RUN, kind="dir")
    assert policy.allows("dnsmasq_t", folder, "dir", "search", "watch")
    for name in ("hosts", "resolv.conf", "servers"):
        assert policy.allows("dnsmasq_t", policy.type_of(f"{RUN}/{name}"), "file", "open", "read"), name


def test_dnsmasq_asks_consul_by_tcp(plan: Plan, policy: Policy) -> None:
    lines = (plan.tree / "etc/dnsmasq.d/consul.conf").read_text().splitlines()
    port = next(int(line.partition("#")[2]) for line in lines if line.startswith("server=/consul/"))
    assert policy.allows("dnsmasq_t", policy.type_of_port(port), "tcp_socket", "name_connect")


def test_nft_loads_the_guards_last_table(policy: Policy) -> None:
    assert policy.allows("iptables_t", policy.type_of(f"{RUN}/guard.nft"), "file", "open", "read")


def test_nft_answers_in_json(policy: Policy) -> None:
    """Its library for JSON takes a seed from there, and `check` asks for the rules of others in this form."""
    assert policy.allows("iptables_t", policy.type_of("/dev/urandom", kind="char"), "chr_file", "open", "read")
