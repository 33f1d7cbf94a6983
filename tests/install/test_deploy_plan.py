"""A team makes mistakes with the shop and its database, first on hosts of the last release; the plan finds them."""

import json
import os
import signal
import subprocess
import sys
import time
from contextlib import contextmanager

import pytest

from pyinfra_deploy.facts import DATA_ID, RELEASES
from tests.deploy.kit import CDH, pids
from tests.install.shop_site import DEPLOY, GUIDE, site
from tests.support.containers.database import REGISTRY
from tests.support.documented import block_with, replaced
from tests.support.packages import NAME
from tests.support.releases import install_last_release

pytestmark = [
    pytest.mark.only_on("debian-13"),
    pytest.mark.sequence,
    pytest.mark.long,
    pytest.mark.timeout(1200),
    pytest.mark.needs("history"),
]
__all__ = ["site"]  # pytest finds the fixture here

# The exit code is 1 also for a warning.
IS_OK = f"""{NAME} check --json | grep -q '"ok": *true'"""
SERVER, WEB, DATABASE = "10.0.0.1", "10.0.0.2", "10.0.0.3"
ROLLBACK = "cdh deploy.rollback --inventory fleet.py"
SWAP = f"sed -i 's/{WEB}/OTHER/; s/{DATABASE}/{WEB}/; s/OTHER/{DATABASE}/' fleet.py"
ADD_DB = f"""sed -i '/{WEB}/s/\\["shop"]/["db", "shop"]/' fleet.py"""
COMPILED = f"stat --format %y /usr/lib/{NAME}/__pycache__/*.pyc"
UNPROTECT = """sed -i '/^SHARED = {/s/{/{"cdh_protect": False,/' fleet.py"""
LEFT_BEHIND = f"db would start on {WEB} without its data, which stays on {DATABASE} (volume db_data)"
ONLY_COPY = f"db would stop on {DATABASE} (volume db_data), and no other host runs it with that data"
BY_CATALOG = f"db would start on {WEB} without its data, which was last on the node database"
EMPTIED = "db would lose the value of DB_PASSWORD"
CODES = {
    LEFT_BEHIND: "data-left-behind",
    BY_CATALOG: "data-left-behind",
    ONLY_COPY: "only-copy-stops",
    EMPTIED: "secret-emptied",
}
OTHER_PROJECT = """
mkdir wiki && echo 'services: {wiki: {image: "postgres:17"}}' >wiki/compose.yaml
printf '[package]\\nname = "wiki-host"\\nversion = "2.0.0"\\n' >cdh.toml
printf '[[applications]]\\nname = "wiki"\\ndirectory = "wiki"\\n' >>cdh.toml
sed -i '/cdh_application_secrets/d; s/\\["db", "shop"]\\|\\["shop"]/["wiki"]/' fleet.py
cdh build
"""


def state_of(site):
    """Return what a refused deploy must leave as it is."""
    files = f"/etc/default/{NAME} /etc/{NAME}/applications/*"
    look = f"dpkg-query --show {NAME}; docker ps --quiet; cat {files} | sha256sum"
    return [host.output(look) for host in (site.server, *site.clients)]


@contextmanager
def undone(site):
    """Give the project its files back afterwards."""
    site.shell("mkdir ../saved && cp -a cdh.toml fleet.py secrets dist ../saved/")
    try:
        yield
    finally:
        site.shell("rm -rf dist wiki && cp -a ../saved/. . && rm -r ../saved")


def build(site, version, tag):
    site.shell(f"cdh build --version {version} --set applications.shop.variables.TAG={tag}")


def forget_deploys(site):
    """Leave the hosts as an installation with apt does, which keeps no package and no record."""
    for host in (site.server, *site.clients):
        host.run(["rm", "-rf", RELEASES, DATA_ID])


def has(site, result, text):
    return replaced(text, site.addresses) in result.stdout


def test_the_shop_runs_on_hosts_of_the_last_release(site, tmp_path):
    site.shell("rm -r dist; cdh build", source=install_last_release(tmp_path / "source"))
    site.shell(DEPLOY)
    forget_deploys(site)
    site.open_shop()


@pytest.mark.parametrize(
    ("slip", "options", "refusal"),
    [
        pytest.param(f"{SWAP}; {UNPROTECT}", "", LEFT_BEHIND, id="swapped addresses"),
        pytest.param(SWAP, f" --limit {WEB}", LEFT_BEHIND, id="only the new host"),
        pytest.param(SWAP, f" --limit {DATABASE}", ONLY_COPY, id="only the former host"),
        pytest.param(ADD_DB, "", LEFT_BEHIND, id="a second database"),
        pytest.param(f"{ADD_DB}; sed -i '/{DATABASE}/d' fleet.py", "", BY_CATALOG, id="a lost line"),
        pytest.param("""sed -i 's/"db", "shop"]/"shop"]/' fleet.py""", "", ONLY_COPY, id="db deleted"),
        pytest.param(f"echo DB_PASSWORD= >secrets/db.env; {UNPROTECT}", "", EMPTIED, id="no password"),
        pytest.param(OTHER_PROJECT, "", ONLY_COPY, id="another project"),
    ],
)
def test_a_slip_stops_the_deploy_before_any_change(site, slip, options, refusal):
    before = state_of(site)
    with undone(site), site.requests("slip") as failed:
        site.shell(slip)
        refused = site.shell(f"{DEPLOY}{options}", code=1)
    assert has(site, refused, refusal)
    allowing = f"{DEPLOY}{options} --allow db:{CODES[refusal]}"
    assert has(site, refused, f"next: correct the cause; or to accept the risk, run: {allowing}")
    assert (failed, state_of(site)) == ([], before)


def test_a_changed_secret_is_planned_by_its_name(site):
    former = site.token()
    with site.requests("changed secret") as failed:
        done = site.follow("/^REPORT_TOKEN=/d")
    assert done.stdout.count("shop restarts; changed variables: REPORT_TOKEN\n") == 2
    assert "db restarts" not in done.stdout
    assert (failed, former in done.output, site.token() in done.output) == ([], False, False)
    site.shell("cdh deploy.status --inventory fleet.py")


def test_the_upgrade_runs_the_plan_of_its_dry_run(site):
    # The deploy of the secret has given the hosts their package to keep.
    forget_deploys(site)
    build(site, "1.0.1", 1)
    planned = json.loads(site.shell(f"{DEPLOY} --dry --json").stdout)["plan"]
    with site.requests("upgrade") as failed:
        done = json.loads(site.shell(f"{DEPLOY} --json").stdout)
    assert (failed, done["plan"]) == ([], planned)
    assert [line.split(": ")[0] for line in done["messages"]] == [f"== {wave['title']}" for wave in planned["waves"]]
    # The host program changes, so the server has a turn of its own.
    assert planned["waves"][0]["title"] == f"server {site.server.address()}"


def test_a_rollback_names_the_hosts_that_have_not_kept_the_package_of_the_last_release(site):
    before = state_of(site)
    refused = site.shell(ROLLBACK, code=1)
    assert has(site, refused, f"the former version is 1.0.0, but {SERVER}, {WEB}, {DATABASE} cannot install it")
    assert f"build the former version from its commit, and deploy it with --allow {NAME}" in refused.stdout
    assert state_of(site) == before


def test_a_tag_that_does_not_exist_stops_the_deploy_while_every_host_serves(site):
    before = state_of(site)
    with undone(site):
        build(site, "1.0.2", "typo")
        refused = site.shell(DEPLOY, code=1)
    assert has(site, refused, f"shop needs the image {REGISTRY}/shop:typo, which {WEB}, {DATABASE} cannot pull")
    assert state_of(site) == before
    checks = [json.loads(host.run([NAME, "check", "--json"], check=False).stdout) for host in site.clients]
    assert [[line["name"] for line in each["links"] if line["state"] != "ok"] for each in checks] == [[], []]


def test_a_server_on_which_nothing_restarts_goes_with_the_last_wave(site):
    before = pids(site.server)
    compiled = site.server.output(COMPILED)
    with site.requests("new version") as failed:
        done = site.shell(block_with(GUIDE, "002-note.sql"))
    assert has(site, done, f"== wave 2, 1 of 2 clients, and 1 host on which nothing restarts: {WEB}, {SERVER}\n")
    assert (failed, pids(site.server)) == ([], before)
    assert site.server.output(f"dpkg-query --show {NAME}").split()[1] == "1.1.0"
    assert (site.server.output(COMPILED), "is failing" in done.output) == (compiled, False)


def test_ctrl_c_ends_with_the_counts_and_the_next_step(site):
    build(site, "1.1.1", 1)
    argv = [sys.executable, *CDH, *DEPLOY.split()[1:]]
    options = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True, "start_new_session": True}
    environment = {**os.environ, **site.environment()}
    with site.requests("interrupted deploy") as failed:
        with subprocess.Popen(argv, cwd=site.project, env=environment, **options) as process:
            assert any(line.startswith("== wave 1") for line in process.stdout)
            time.sleep(3)
            process.send_signal(signal.SIGINT)
            lines = process.stdout.read().splitlines()
        site.shell(DEPLOY)
    assert (process.returncode, failed) == (130, [])
    assert lines[-3:] == [
        "deploy interrupted: 2 not tried, 1 interrupted",
        f"next: to continue with the hosts that still differ, run: {DEPLOY}",
        f"  or to go back to the former version, run: {ROLLBACK}",
    ]


def test_an_older_package_is_refused_and_without_protection_a_warning_at_both_ends(site):
    risk = f"{NAME} 1.0.9 is older than 1.1.1, which is on {SERVER}, {WEB}, {DATABASE}\n"
    site.shell("rm -r dist")
    build(site, "1.0.9", 1)
    assert has(site, site.shell(DEPLOY, code=1), f"refused: {risk}")
    with undone(site):
        printed = site.shell(f"{UNPROTECT}\n{DEPLOY}").stdout
    first, _, last = printed.partition("== 3 hosts on which nothing restarts")
    assert [part.count(replaced(f"warning: {risk}", site.addresses)) for part in (first, last)] == [1, 1]


def test_the_database_moves_without_losing_a_write(site):
    with site.requests("move") as failed:
        site.follow("--allow db:only-copy-stops")
        site.follow("echo copied")
        site.follow(f"sed -i '/{WEB}/")
        site.web, site.database = site.database, site.web
        end = time.monotonic()
    assert failed
    assert [each for each in failed if each["at"] > end + 1] == []
    assert site.containers("db-postgres-1") == ["", "postgres:17"]
    assert site.sql("SELECT item FROM orders WHERE id = 1") == ["teapot"]


def test_without_a_leader_the_deploy_refuses_or_finishes(site):
    build(site, "1.2.0", 2)
    before = state_of(site)
    site.server.run("systemctl stop ssh.service ssh.socket; systemctl kill --signal=KILL consul; systemctl stop consul")
    try:
        for host in site.clients:
            host.wait_until(f"! {IS_OK}", 60)
        for options in ("", " --limit clients"):
            assert "--allow no-leader" in site.shell(f"{DEPLOY}{options}", code=1).stdout
        assert state_of(site) == before
        site.shell(block_with(GUIDE.parent / "operate/runbook.md", "no-leader"))
        assert site.containers("shop-web-1") == [f"{REGISTRY}/shop:2"] * 2
    finally:
        site.server.run("systemctl start ssh consul")
    for host in site.clients:
        host.wait_until(IS_OK, 180)
    site.shell(DEPLOY)


def test_the_last_instance_is_not_replaced_while_the_other_host_is_dead(site):
    build(site, "1.3.0", 1)
    dead, last = site.web.address(), site.database.address()
    site.web.container.kill()
    refused = site.shell(DEPLOY, code=1).stdout
    assert f"would replace the last serving instance of shop, on {last}, while it is down on {dead}" in refused
    assert f"unknown: which applications and data are on {dead}" in refused
    assert site.database.output("docker inspect --format {{.Config.Image}} shop-web-1") == f"{REGISTRY}/shop:2"
