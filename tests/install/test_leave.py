"""An agent that has left stays out, one that has crashed comes back, and a blocked ExecStop= is named."""

import time

import pytest

from consul_docker_host.testbed.host import Host
from tests.support.cluster import configure, links, pid
from tests.support.packages import NAME, SERVER_SETTINGS, wait_for_consul

pytestmark = [pytest.mark.long, pytest.mark.runs_on("debian-13"), pytest.mark.sequence]

DROP_IN = "/etc/systemd/system/consul.service.d/60-leave.conf"
STATE = "systemctl show --property=ActiveState --value consul"


def test_check_names_a_stop_command_that_is_blocked_until_the_level_is_full(server: Host) -> None:
    server.put(DROP_IN, "[Service]\nExecStop=/usr/bin/consul leave\n")
    server.run("systemctl daemon-reload")
    found = links(server)["consul"]
    assert (found["state"], f"ExecStop= in {DROP_IN}:2 runs consul leave" in found["text"]) == ("warn", True)
    assert "CONSUL_ACCESS=full" in found["remedy"]
    assert "CONSUL_ACCESS=full" in server.output([NAME, "status"])
    configure(server, f"{SERVER_SETTINGS}CONSUL_ACCESS=full\n")
    wait_for_consul(server)
    assert {links(server)[name]["state"] for name in ("consul", "api")} == {"ok"}
    assert "blocks" not in server.output([NAME, "status"])
    server.run("systemctl stop consul")
    server.wait_until("journalctl -u consul | grep -q 'Graceful leave complete'", 10)
    server.run(f"rm {DROP_IN} && systemctl daemon-reload && systemctl start consul")
    wait_for_consul(server)


# A server exits with 1 on SIGTERM, and with 2 on SIGQUIT, as after a panic.
@pytest.mark.parametrize("signal", ["TERM", "QUIT", "KILL"])
def test_an_agent_that_ends_without_leaving_is_restarted(server: Host, signal: str) -> None:
    before = pid(server)
    server.run(f"kill -{signal} {before}")
    server.wait_until(lambda: pid(server) not in {before, "0"}, 30)
    server.wait_until("consul members", 30)


def test_an_agent_that_has_left_stays_out(server: Host) -> None:
    wait_for_consul(server)
    server.run("consul leave", seconds=60)
    server.wait_until(f'[ "$({STATE})" = inactive ]', 20)
    # Twice RestartSec.
    time.sleep(4)
    assert server.output(STATE) == "inactive"
