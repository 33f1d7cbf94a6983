"""The secrets of applications and the logins of registries: validated here, and written below a temporary root."""

import base64
import hashlib
import json
import logging
import subprocess
from pathlib import Path

import pytest

from consul_docker_host.core.run import run
from pyinfra_deploy.facts import APPLIED
from pyinfra_deploy.host import consul_docker_host_removed
from pyinfra_deploy.inventory import secret_data
from pyinfra_deploy.inventory.current import use_data
from pyinfra_deploy.inventory.index import Indexed
from pyinfra_deploy.outcome import State, as_json
from pyinfra_deploy.planning.schedule import REPAIRS
from pyinfra_deploy.remote import script
from pyinfra_deploy.ssh.session import silent
from pyinfra_deploy.ssh.step_runner import run_steps
from pyinfra_deploy.steps import application_secrets
from pyinfra_deploy.steps.application_secrets import LOG_IN, WRITE
from pyinfra_deploy.steps.names import APPLY, INSTALL
from tests.unit.pyinfra_deploy.kit import with_drive
from tests.unit.pyinfra_deploy.ssh.test_session import as_it_should_be, fake, plan

WORD = "made-up-word"
TEXT = f"PASSWORD={WORD}\n"
SHOP = "etc/consul-docker-host/applications/shop.env"
CONFIG = f"{Path('~root').expanduser().relative_to('/')}/.docker/config.json"
AUTH = base64.b64encode(f"deploy:{WORD}".encode()).decode()


@pytest.fixture(autouse=True)
def index(monkeypatch):
    shop = Indexed(name="shop", variables=("PASSWORD",), defaults=("TAG",))
    for module in (secret_data, application_secrets):
        monkeypatch.setattr(module, "applications_index", lambda _: (shop, Indexed(name="blog")))


def file(path, content, mode=0o600):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content if isinstance(content, bytes) else content.encode())
    path.chmod(mode)
    return str(path)


def secrets(tmp_path, content=TEXT, mode=0o600):
    return {"cdh_application_secrets": {"shop": file(tmp_path / "shop.env", content, mode)}}


def login(tmp_path, registry="registry.example:5000"):
    password = file(tmp_path / "registry", f"{WORD}\r\n")
    return {"cdh_registry_logins": {registry: {"username": "deploy", "password_file": password}}}


@pytest.fixture
def deploy(tmp_path, monkeypatch):
    """Run the steps for secrets alone, on this machine below tmp_path/host."""
    monkeypatch.setenv("CONSUL_DOCKER_HOST_ROOT", str(tmp_path / "host"))
    monkeypatch.setattr("pyinfra_deploy.ssh.session.no_root", lambda *_: "")
    monkeypatch.setattr("pyinfra_deploy.ssh.step_runner.note_package", lambda _: "")
    monkeypatch.setattr(application_secrets, "own_settings", str)
    # gevent's Popen runs Python after a fork, which is unsafe beside the threads of a pytest worker.
    monkeypatch.setattr("pyinfra.connectors.util.Popen", subprocess.Popen)

    def run(data, *, dry=False):
        def steps():
            application_secrets.require_fit(use_data(data))
            application_secrets.write(use_data(data))

        return run_steps({"@local": {}}, steps, dry=dry, tell=silent)[0]

    return run


@pytest.mark.slow
def test_secrets_arrive_for_root_alone_and_are_written_once(tmp_path, deploy):
    data = secrets(tmp_path, TEXT.replace("\n", "\r\n").encode("utf-16")) | login(tmp_path)
    data["cdh_secret_files"] = {"/etc/shop/tls.key": file(tmp_path / "key", "key\n")}
    assert deploy(data, dry=True).changed == (WRITE, LOG_IN)
    assert not (tmp_path / "host").exists()
    assert deploy(data).changed == (WRITE, LOG_IN)
    paths = [tmp_path / "host" / path for path in (SHOP, "etc/shop/tls.key", CONFIG)]
    assert [path.read_text() for path in paths[:2]] == [TEXT, "key\n"]
    assert json.loads(paths[2].read_text()) == {"auths": {"registry.example:5000": {"auth": AUTH}}}
    assert {(path.stat().st_mode & 0o777, path.parent.stat().st_mode & 0o777) for path in paths} == {(0o600, 0o700)}
    # Consul reads its own secrets below this directory.
    assert paths[0].parents[1].stat().st_mode & 0o777 == 0o755
    assert deploy(data).changed == ()
    paths[0].chmod(0o644)
    assert deploy(data).changed == (WRITE,)
    assert deploy(data | secrets(tmp_path, "PASSWORD=other\n")).differences == (f"/{SHOP}: differs",)


@pytest.mark.slow
@pytest.mark.needs("root")
def test_a_file_follows_its_owner_in_the_package_and_stays_mounted(tmp_path, deploy, monkeypatch):
    data = {"cdh_secret_files": {"/etc/shop/key": file(tmp_path / "key", "key\n")}}
    path = tmp_path / "host/etc/shop/key"
    inodes = set()
    for owners, user in (({"/etc/shop/key": 1000}, 1000), ({"/etc/shop/key": 70}, 70), ({}, 0)):
        shop = Indexed(name="shop", secret_owners=tuple(owners.items()))
        monkeypatch.setattr(application_secrets, "applications_index", lambda _, shop=shop: (shop,))
        assert deploy(data, dry=True).differences == ("/etc/shop/key: differs",)
        assert deploy(data).changed == (WRITE,)
        assert (path.stat().st_uid, path.stat().st_mode & 0o777) == (user, 0o600)
        assert deploy(data).changed == ()
        inodes.add(path.stat().st_ino)
    assert len(inodes) == 1
    assert list(path.parent.iterdir()) == [path]


def test_neither_a_secret_nor_its_digest_is_shown(tmp_path, deploy, caplog, monkeypatch):
    monkeypatch.setattr(logging.getLogger("pyinfra"), "handlers", [caplog.handler])
    for option in ("print_input", "print_output", "print_fact_input", "print_fact_output", "print_fact_info"):
        monkeypatch.setattr(f"pyinfra.api.state.State.{option}", True)
    printed = []
    for module in ("local", "util"):
        monkeypatch.setattr(f"pyinfra.connectors.{module}.echo", lambda text, **_: printed.append(text))
    data = secrets(tmp_path) | login(tmp_path)
    with caplog.at_level(logging.DEBUG, logger="pyinfra"):
        outcomes = [deploy(data, dry=True), deploy(data), deploy(data)]
    assert "private-write.sh" in caplog.text
    assert any(line.endswith("asked") for line in printed)
    shown = caplog.text + as_json(outcomes, "") + "".join(printed)
    assert not [each for each in (WORD, AUTH, hashlib.sha256(TEXT.encode()).hexdigest()[:12]) if each in shown]


def test_a_text_that_was_cut_off_replaces_nothing(tmp_path):
    path, digest = file(tmp_path / "shop.env", "former"), hashlib.sha256(TEXT.encode()).hexdigest()
    command = f"CONSUL_DOCKER_HOST_ROOT= {script.command('private-write.sh', path)}"
    assert run(["sh", "-c", command], stdin=f"{digest}\n{TEXT[:12]}", check=False).returncode == 1
    assert [each.read_text() for each in tmp_path.iterdir()] == ["former"]


def test_a_host_gets_only_the_secrets_of_its_applications(tmp_path, deploy, monkeypatch):
    assert deploy(secrets(tmp_path) | {"cdh_applications": ["blog"]}).changed == ()
    monkeypatch.setattr(application_secrets, "own_settings", lambda: 'APPLICATIONS="blog"\n')
    assert deploy(secrets(tmp_path)).changed == ()
    assert deploy({}).state is State.OK


def test_an_administrator_s_file_stays_and_counts(tmp_path, deploy):
    path = Path(file(tmp_path / "host" / SHOP, "# PASSWORD=a\nPASSWORD_2=b\n"))
    assert deploy({}).reason.startswith(f"the application shop needs PASSWORD, which /{SHOP} on the host lacks; ")
    path.write_text("\ufeffexport PASSWORD = a\r\n")
    assert (deploy({}).state, path.exists()) == (State.OK, True)
    assert f"which {tmp_path}/shop.env lacks; add PASSWORD=VALUE" in deploy(secrets(tmp_path, "OTHER=1\n")).reason


def test_docker_s_other_settings_stay(tmp_path, deploy):
    former = {"auths": {"other.example": {"auth": "eA=="}}, "proxies": {}, "credHelpers": {"ecr.example": "ecr-login"}}
    path = Path(file(tmp_path / "host" / CONFIG, json.dumps(former)))
    deploy(login(tmp_path, "docker.io") | {"cdh_applications": []})
    former["auths"]["https://index.docker.io/v1/"] = {"auth": AUTH}
    assert json.loads(path.read_text()) == former


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("{", "is not a JSON object"),
        ('{"auths": 1}', "is not a JSON object"),
        ('{"credsStore": "pass"}', "credsStore overrides the login to registry.example:5000"),
        ('{"credHelpers": {"registry.example:5000": "pass"}}', "credHelpers overrides the login"),
    ],
)
def test_a_login_that_cannot_work_changes_nothing(tmp_path, deploy, text, reason):
    path = Path(file(tmp_path / "host" / CONFIG, text))
    assert reason in deploy(secrets(tmp_path) | login(tmp_path)).reason
    assert (path.read_text(), (tmp_path / "host" / SHOP).exists()) == (text, False)


@pytest.mark.parametrize(
    ("data", "reason"),
    [
        (lambda path: secrets(path, mode=0o644), "other users can read it"),
        (lambda path: secrets(path, b"A=\xe4\n"), "save it as UTF-8"),
        (lambda path: secrets(path, f"A=1\nB=x${WORD}\n"), "shop.env:2: Compose would take a $"),
        (lambda _: {"cdh_application_secrets": {"shop": "none.env"}}, "none.env: no such file"),
        (lambda _: {"cdh_application_secrets": {"shop": TEXT}}, "write it as"),
        (lambda _: {"cdh_application_secrets": "shop.env"}, "write it as"),
        (lambda path: {"cdh_application_secrets": {"shpo": file(path / "a", TEXT)}}, "no application 'shpo'"),
        (lambda _: {"cdh_registry_logins": {"a.example": {"username": "a", "password": WORD}}}, "write it as"),
        (lambda path: {"cdh_secret_files": {"tls.key": file(path / "a", TEXT)}}, "write it as"),
    ],
)
def test_a_mistake_is_named_without_a_value(tmp_path, data, reason):
    (line,) = secret_data.mistakes("a", fake(tmp_path, {}, **data(tmp_path)))
    assert line.startswith("a: cdh_")
    assert reason in line
    assert "made" not in line.replace(str(tmp_path), "")


def test_a_dollar_is_accepted_in_single_quotes_and_before_a_known_variable(tmp_path):
    assert secret_data.mistakes("a", secrets(tmp_path, "A='x$y'\nB=${A}-$TAG\n")) == []


def test_a_secret_precedes_the_installation_and_is_applied(tmp_path):
    stale = as_it_should_be() | {"private-state.sh": ["asked", f"/{SHOP}"]}
    data = secrets(tmp_path) | {"cdh_applications": "all"}
    steps = plan({"@fake/a": fake(tmp_path, stale | {"read_installed": ["deb", "0.0.9"]}, **data)})["@fake/a"].changed
    assert steps.index(WRITE) < steps.index(INSTALL)
    assert plan({"@fake/a": fake(tmp_path, stale, **secrets(tmp_path))})["@fake/a"].changed == (WRITE, APPLY)
    assert {WRITE, LOG_IN} <= REPAIRS
    (removal,) = run_steps(
        {"@fake/a": fake(tmp_path, stale, **data)}, consul_docker_host_removed, dry=True, tell=silent
    )
    assert (removal.state, SHOP in str(removal)) == (State.PLANNED, False)


def test_a_secret_of_an_interrupted_deploy_is_applied(tmp_path):
    answers = {f"read_unapplied {APPLIED} /etc/default/consul-docker-host /{SHOP}": f"/{SHOP}"}
    host = fake(tmp_path, answers | as_it_should_be() | {"private-state.sh": "asked"}, **secrets(tmp_path))
    assert plan({"@fake/a": host})["@fake/a"].changed == (APPLY,)


DEPLOY = """
from contextlib import nullcontext
from pyinfra_deploy.request import deploy_mistakes
from pyinfra_deploy.inventory import index, secret_data
from pyinfra_deploy.steps import application_secrets
for module in (application_secrets, secret_data):
    module.applications_index = lambda _: (index.Indexed(name="shop", variables=("PASSWORD",)),)
drive.guarded = lambda *_: nullcontext(str)
drive.change_keys = lambda *_, dry, say, **__: say("is due") if dry else sys.exit("the cluster was changed")
hosts, dry = json.loads(sys.argv[1])
assert deploy_mistakes({"a": hosts["@fake/b"] | {"cdh_application_secrets": "shop.env"}})
asked = drive.Asked(action="deploy", inventory="fleet.py", limit="", waves="1", dry=dry, json=True)
assert drive.deploy(asked, hosts, ("1",), hosts) == 1
"""


@pytest.mark.parametrize("dry", [False, True])
@pytest.mark.slow
def test_a_missing_variable_stops_the_deploy_before_any_host(tmp_path, dry):
    hosts = {
        "@fake/a": fake(tmp_path, as_it_should_be(), **secrets(tmp_path)),
        "@fake/b": fake(tmp_path, as_it_should_be() | {"unset.sh": "PASSWORD"}),
    }
    stopped = json.loads(with_drive(DEPLOY, json.dumps([hosts, dry], default=str)))["stopped"]
    assert "@fake/b: the application shop needs PASSWORD" in stopped
    assert "@fake/a" not in stopped
    # A dry run reports the other host as planned.
    assert stopped.endswith("1 host was not tried" if dry else "2 hosts were not tried")
