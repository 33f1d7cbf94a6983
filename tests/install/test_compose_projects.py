"""A package with Compose projects on one host, from its installation to its purge, with real Docker and Compose."""

import json
from pathlib import Path

import pytest

from tests.install import compose_kit
from tests.install.compose_kit import ELSEWHERE
from tests.support.containers import application
from tests.support.packages import NAME, wait_for_consul

pytestmark = [pytest.mark.only_on("debian-13"), pytest.mark.sequence, pytest.mark.timeout(1200)]
UNIT = f"{NAME}-application@shop.service"
COPY = f"/var/lib/{NAME}-applications/shop"
SECRETS = f"/etc/{NAME}/applications/shop.env"
PROGRAM = b"""#!/bin/sh
trap exit TERM
[ -z "$CRASH" ] || { echo "cannot open $CRASH"; exit 3; }
sleep "${DELAY:-0}"
httpd -p "${LISTEN:-80}" -h /www
sleep 3600 &
wait
"""
SHOP = """
services:
  web:
    image: ${IMAGE:-app}
    restart: always
    ports: ["8080:80"]
    environment: {SERVICE_NAME: web, DELAY: "${DELAY:-0}", CRASH: "${CRASH:-}", LISTEN: "${LISTEN:-80}"}
    volumes: [./www:/www]
  db:
    image: app
    ports: ["80"]
    environment: {SERVICE_NAME: db, PASSWORD: "${PASSWORD}"}
    volumes: [./data:/www, kept:/kept]
    depends_on: {migrate: {condition: service_completed_successfully}}
  migrate:
    image: app
    command: [sleep, "0"]
volumes: {kept: {}}
"""
BLOG = "services: {front: {image: app, env_file: .env, volumes: [.:/www]}}\n"
OVERLAY = {
    "acme.service": "[Service]\nExecStart=/bin/sh -c '[ -e /etc/acme ] || { echo no /etc/acme; exit 1; }; sleep 1d'\n",
    f"{NAME}.target.d/acme.conf": "[Unit]\nWants=acme.service\n",
}


class Site(compose_kit.Site):
    """The host with the applications shop and blog."""

    def install(self, version, files, names=("shop", "blog")):
        """Build a version in which these files have changed, install it, and return apt's output."""
        return super().install(version, files, names, settings='[overlay]\ndirectory = "files"\n')

    def secrets(self, text=""):
        """Write the secrets of shop, with further lines."""
        self.host.put(SECRETS, f"PASSWORD=hunter2\n{text}", mode=0o600)

    def runs(self, service):
        """Return what changes with each start of a service's container."""
        return self.host.output(f"docker inspect --format '{{{{.Id}}}} {{{{.State.StartedAt}}}}' shop-{service}-1")

    def page(self):
        """Return what the published port answers."""
        return self.host.run(f"curl -s {self.host.address()}:8080", check=False).stdout

    def in_dns(self):
        """Return whether this host is an answer for the name of web."""
        return self.host.address() in self.host.output("dig +short web.service.consul").split()


@pytest.fixture(scope="module")
def site(lab, upstream, installer, tmp_path_factory):
    with compose_kit.host_with_docker(lab, upstream, installer, "host-1", PROGRAM, "APPLICATIONS=shop") as host:
        site = Site(host, tmp_path_factory.mktemp("project"))
        units = {f"files/etc/systemd/system/{name}": text for name, text in OVERLAY.items()}
        pages = {"shop/www/index.html": "one", "shop/www/old.html": "old"}
        site.install("1.0.0", {"shop/compose.yaml": SHOP, "blog/compose.yml": BLOG, **pages, **units})
        wait_for_consul(host)
        yield site


def test_a_failed_unit_of_the_overlay_is_reported_and_its_remedy_works(site):
    found = site.wait_for("broken", "no /etc/acme", "acme.service", "units")
    # The journal may have systemd's line before the program's.
    assert "has failed; its log: " in found["text"]
    site.host.run(f"touch /etc/acme && {found['remedy'].partition('after a fix: ')[2]}")
    assert site.items("units") == {}


def test_a_missing_secret_is_named_and_the_start_is_repeated(site):
    found = site.wait_for("broken", "the variable PASSWORD has no value")
    assert SECRETS in found["remedy"]
    site.host.run(f"mkdir -p {Path(SECRETS).parent}")
    site.secrets()
    site.wait_for("ok", "serves")
    assert site.page() == "one"
    assert site.host.output("docker exec shop-db-1 sh -c 'echo $PASSWORD'") == "hunter2"
    assert site.host.address() in site.host.output("docker exec shop-db-1 nslookup -type=a web.service.consul")
    assert "169.254.1.1" in site.host.output("docker inspect --format {{.HostConfig.Dns}} shop-db-1")
    assert list(site.items("application")) == ["shop"]
    assert site.host.output("docker ps --all --quiet --filter name=blog") == ""


def test_an_unchanged_project_is_left_alone(site):
    before = site.runs("web"), site.runs("db"), site.runs("migrate")
    site.host.run([NAME, "apply"])
    assert "shop" not in site.install("1.0.1", {"blog/index.html": "blog"})
    assert (site.runs("web"), site.runs("db"), site.runs("migrate")) == before


def test_a_changed_file_replaces_only_the_service_that_mounts_it(site):
    site.host.run("docker exec shop-db-1 sh -c 'echo rows >/www/table; echo rows >/kept/table'")
    site.host.run(f"echo upload >{COPY}/www/upload.html")
    web, db = site.runs("web"), site.runs("db")
    assert "shop serves" in site.install("1.1.0", {"shop/www/index.html": "two", "shop/www/old.html": None})
    assert (site.page(), site.runs("db")) == ("two", db)
    assert site.runs("web") != web
    assert site.host.output(f"ls {COPY}/www").split() == ["index.html", "upload.html"]
    assert "draining" not in site.host.output(f"journalctl -u {UNIT}"), "it was the last instance"


def test_an_image_that_cannot_be_pulled_leaves_the_former_version_serving(site):
    compose_kit.stop_retries(site.host)
    before = site.runs("web")
    site.secrets("IMAGE=localhost:1/app:2\n")
    assert site.items("application")["shop"]["state"] == "warn"
    done = site.host.run([NAME, "apply"], check=False, seconds=120)
    assert (done.returncode, "localhost:1/app:2 cannot be pulled" in done.stderr) == (1, True)
    site.wait_for("broken", "the former version still serves")
    assert (site.runs("web"), site.in_dns()) == (before, True)


def test_a_line_of_the_secrets_that_compose_refuses_is_not_printed(site):
    site.secrets("top secret/words\n")
    done = site.host.run([NAME, "apply"], check=False, seconds=120)
    assert f"{SECRETS}: line 2 is not NAME=VALUE" in done.stderr
    assert "top secret" not in done.output + site.host.output(f"journalctl -u {UNIT}")


def test_a_dollar_sign_in_a_secret_gets_its_line_and_no_part_of_the_value_is_printed(site):
    site.secrets("TOKEN=x$MadeUpTail7\n")
    done = site.host.run([NAME, "apply"], check=False, seconds=120)
    assert f"{SECRETS}:2: the value has a $, which begins a variable; put the value in single quotes" in done.stderr
    assert "MadeUp" not in done.output + site.host.output(f"journalctl -u {UNIT}")


def test_beside_another_instance_a_slow_version_is_not_in_dns_until_it_listens(site):
    site.host.run(["curl", "-sf", "-X", "PUT", "-d", json.dumps(ELSEWHERE), "169.254.1.1:8500/v1/catalog/register"])
    site.secrets("DELAY=12\n")
    # On a busy machine the update outlasts the minute for which `apply` waits by default.
    site.host.run(f"systemd-run --unit=applying --remain-after-exit -E CONSUL_DOCKER_HOST_PATIENCE=5 {NAME} apply")
    site.wait_for("starting", "does not listen at its published port 80")
    assert not site.in_dns()
    site.wait_for("ok")
    assert site.in_dns()
    site.host.wait_until("journalctl -u applying | grep -q 'shop serves'", 10)


@pytest.mark.parametrize(
    ("line", "state", "text"),
    [
        ("CRASH=app.db", "broken", "its log: cannot open app.db"),
        ("LISTEN=127.0.0.1:80", "starting", "only on its loopback address 127.0.0.1"),
        ("LISTEN=81", "starting", "does not listen at its published port 80, but at 81"),
    ],
)
def test_a_version_that_does_not_serve_is_reported_and_stays_out_of_dns(site, line, state, text):
    site.secrets(f"{line}\n")
    site.host.run(f"systemctl restart {UNIT}")
    site.wait_for(state, text)
    assert not site.in_dns()


def test_the_former_version_repairs_it(site):
    site.secrets()
    assert "shop serves" in site.host.output([NAME, "apply"], seconds=120)
    site.wait_for("ok")
    assert (site.page(), site.in_dns()) == ("two", True)


def test_a_stopped_container_is_broken_and_the_remedy_works(site):
    site.host.run("docker stop shop-db-1")
    found = site.wait_for("broken", "shop-db-1 has stopped")
    site.host.run(found["remedy"])
    site.wait_for("ok")


def test_systemctl_stops_it_and_apply_starts_it_again(site):
    site.host.run(["systemctl", "stop", UNIT], seconds=120)
    assert site.host.output("docker ps --quiet") == ""
    site.wait_for("broken", "has stopped")
    assert "shop serves" in site.host.output([NAME, "apply"], seconds=120)
    site.host.wait_until(site.in_dns, 5)


@pytest.mark.parametrize(
    ("damage", "state", "text"),
    [
        ("docker rm --force shop-web-1", "broken", "web"),
        (f"systemctl mask {UNIT}", "broken", "is masked"),
        (f"chmod 0644 {SECRETS}", "warn", "every user can read"),
        (f"echo DELAY=0 >>{SECRETS}", "warn", "have changed since its start"),
    ],
)
def test_the_remedy_of_check_makes_it_serve(site, damage, state, text):
    site.host.run(damage)
    site.host.run(site.wait_for(state, text)["remedy"], seconds=120)
    site.wait_for("ok")
    site.host.wait_until(site.in_dns, 5)


@pytest.mark.parametrize("event", ["docker", "boot"])
def test_it_returns_also_without_a_restart_policy(site, event):
    if event == "boot":
        application.reboot(site.host)
    else:
        site.host.run("systemctl restart docker", seconds=120)
    site.wait_for("ok")
    assert site.host.failed_units() == ""
    assert site.host.output("docker exec shop-db-1 sh -c 'read r </www/table; echo $r'") == "rows"


def test_a_misspelt_name_stops_nothing(site):
    refused = site.host.run([NAME, "set", "APPLICATIONS=shpo"], check=False)
    assert "the package has no application shpo; it has blog, shop" in refused.stderr
    site.host.run([NAME, "set", "--no-apply", "APPLICATIONS=shpo"])
    assert site.host.run([NAME, "apply"], check=False).returncode == 1
    assert site.page() == "two"


def test_the_key_chooses_the_applications(site):
    site.host.run(f"install -m 0600 /dev/null {Path(SECRETS).with_name('blog.env')}")
    site.host.run([NAME, "set", "APPLICATIONS=blog"], seconds=180)
    assert site.host.output("docker ps --all --format {{.Names}}") == "blog-front-1"
    site.host.run([NAME, "set", "APPLICATIONS=all"], seconds=180)
    assert {name: each["state"] for name, each in site.items("application").items()} == {"blog": "ok", "shop": "ok"}


def test_an_application_that_the_package_has_dropped_is_removed(site):
    site.install("1.2.0", {}, names=("shop",))
    assert site.host.output("docker ps --all --quiet --filter name=blog") == ""


def test_a_purge_stops_the_containers_and_keeps_all_data(site):
    output = site.host.run(f"apt-get purge --yes {NAME}", seconds=180).output
    assert f"shop is stopped; its volumes and {COPY} stay" in output
    assert site.host.output("docker ps --all --quiet") == ""
    assert site.host.output(f"cat {COPY}/data/table /var/lib/docker/volumes/shop_kept/_data/table") == "rows\nrows"
    assert site.host.file(SECRETS).exists
    assert (
        site.host.output(f"systemctl list-units --all --no-legend '{NAME}-application*' | grep -v not-found || :") == ""
    )
