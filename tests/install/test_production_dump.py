"""The tutorial's team follows "Dump the database every night"; the workstation's engine is the other machine."""

import json
import re
import time

import pytest

from consul_docker_host.core.run import run
from tests.install.shop_site import DATABASE, DEPLOY, site, step_with
from tests.support.programs import promtool

pytestmark = [pytest.mark.only_on("debian-13"), pytest.mark.sequence, pytest.mark.long, pytest.mark.timeout(1200)]
__all__ = ["site"]  # pytest finds the fixture here

METRICS = "/var/lib/prometheus/node-exporter/shop-dump.prom"
KEPT = f"sha256sum /var/backups/shop/*.dump; cat {METRICS}"
ORDERS = "SELECT id, item FROM orders"
HOUR = 3600
# A table whose rows break its own constraint: pg_dump succeeds, and pg_restore fails.
UNRESTORABLE = """CREATE FUNCTION fits(int) RETURNS boolean LANGUAGE sql AS 'SELECT true';
CREATE TABLE damaged AS SELECT 1 AS n; ALTER TABLE damaged ADD CHECK (fits(n));
CREATE OR REPLACE FUNCTION fits(int) RETURNS boolean LANGUAGE sql AS 'SELECT false'"""


@pytest.fixture(scope="module", autouse=True)
def _recipe(site):
    site.shell(DEPLOY)
    site.open_shop()
    other = site.engine.address()
    site.database.run(f"ssh-keygen -q -N '' -f /root/.ssh/id_ed25519 && ssh-keyscan {other} >>/root/.ssh/known_hosts")
    site.engine.run(f"echo '{site.database.output('cat /root/.ssh/id_ed25519.pub')}' >>/root/.ssh/authorized_keys")
    site.release_with(step_with("OnCalendar", DATABASE).block.replace("backup@backup.example.com", f"root@{other}"))


def recorded_time(site):
    return int(site.database.file(METRICS).text.split()[1])


def test_the_first_run_restores_the_dump_and_fails_no_request(site):
    step = step_with("systemctl start shop-dump", DATABASE)
    with site.requests("dump") as failed:
        site.as_shown(step, site.shell(step.block))
    assert failed == []
    assert site.database.output("cat /var/backups/shop/*.dump | sha256sum") == site.engine.output(
        "cat /root/*.dump | sha256sum"
    )
    assert site.database.output("docker ps --all --quiet --filter name=dump-trial") == ""
    assert site.database.output("docker volume ls --quiet") == "db_data"


def test_the_timer_dumps_only_on_the_host_of_the_database(site):
    before = recorded_time(site)
    for host in site.clients:
        assert " 03:00:00 " in host.output("systemctl show --property=NextElapseUSecRealtime shop-dump.timer")
        host.run("mkdir /etc/systemd/system/shop-dump.timer.d")
        host.put("/etc/systemd/system/shop-dump.timer.d/now.conf", "[Timer]\nOnActiveSec=1\nAccuracySec=1\n")
        host.run("systemctl daemon-reload && systemctl restart shop-dump.timer")
    site.database.wait_until(lambda: recorded_time(site) > before, 120)
    # The next test's start would otherwise join this run.
    site.database.wait_until("systemctl is-active shop-dump | grep -x inactive", 60)
    site.web.wait_until("journalctl --unit shop-dump | grep Finished", 30)
    assert not site.web.file("/var/backups/shop").exists
    assert site.web.run("systemctl is-failed shop-dump", check=False).returncode == 1


def assert_fails_and_keeps_the_last_dump(site, reason):
    before = site.database.output(KEPT)
    assert site.database.run("systemctl start shop-dump", check=False, seconds=180).returncode == 1
    assert reason in site.database.output("journalctl --unit shop-dump --lines 20")
    assert site.database.output(KEPT) == before


def test_a_dump_that_cannot_be_restored_records_no_success(site):
    site.sql(UNRESTORABLE)
    assert_fails_and_keeps_the_last_dump(site, "violates check constraint")
    site.sql("DROP TABLE damaged")


def test_a_database_that_is_down_records_no_success(site):
    site.database.run("docker pause db-postgres-1")
    assert_fails_and_keeps_the_last_dump(site, "is paused")
    site.database.run("docker unpause db-postgres-1")


def test_a_failed_copy_records_no_success(site):
    before = recorded_time(site)
    site.database.run("mv /root/.ssh/id_ed25519 /root/away")
    assert site.database.run("systemctl start shop-dump", check=False, seconds=180).returncode == 1
    site.database.run("mv /root/away /root/.ssh/id_ed25519")
    assert "Permission denied" in site.database.output("journalctl --unit shop-dump --lines 20")
    assert recorded_time(site) == before


@pytest.mark.parametrize(("is_exported", "hours", "alerts"), [(True, 25, 0), (True, 28, 1), (False, 1, 1)])
def test_prometheus_alerts_once_a_night_has_no_success(site, tmp_path, is_exported, hours, alerts):
    (rules,) = re.findall(r"```yaml\n(.*?)```", DATABASE.read_text(), re.DOTALL)
    (tmp_path / "rules.yml").write_text(rules)
    text = site.database.file(METRICS).text
    assert abs(recorded_time(site) - time.time()) < HOUR
    # promtool's clock begins at 0, which is the time of the last success here.
    series = [{"series": text.split()[0], "values": f"0x{hours * 60}"}] * is_exported
    expected = {"eval_time": f"{hours}h", "alertname": "ShopDumpOld", "exp_alerts": [{}] * alerts}
    case = {"interval": "1m", "input_series": series, "alert_rule_test": [expected]}
    (tmp_path / "test.yml").write_text(json.dumps({"rule_files": ["rules.yml"], "tests": [case]}))
    assert "SUCCESS" in run([str(promtool.path()), "test", "rules", "test.yml"], cwd=tmp_path).output


def test_the_copy_on_the_other_machine_brings_deleted_orders_back(site):
    site.database.run("systemctl stop shop-dump.timer")
    site.server.run("systemctl stop consumer")
    site.database.run("systemctl start shop-dump", seconds=180)
    orders = sorted(site.sql(ORDERS))
    site.sql("DELETE FROM orders")
    (site.project / "shop.dump").write_bytes(site.engine.output_bytes("cat $(ls -t /root/*.dump | head -1)"))
    site.follow("db pg_restore")
    assert "1|teapot" in orders
    assert sorted(site.sql(ORDERS)) == orders
