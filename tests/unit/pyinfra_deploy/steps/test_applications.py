"""Applications in a deploy: which ones a host runs, Compose, and the wait for them."""

import json

import pytest

from pyinfra_deploy.inventory.data import applications_of, mistakes, settings_lines, with_defaults
from pyinfra_deploy.inventory.instructions import KEY, Instructions
from pyinfra_deploy.inventory.project import read_project
from pyinfra_deploy.remote.check_report import application_states, is_fine
from pyinfra_deploy.remote.scripts import healthy
from tests.unit.acceptance.test_applications import CRASHED, DEAF, JOB, SERVES, Clock
from tests.unit.kit import fake_program
from tests.unit.pyinfra_deploy.remote.test_script import log_of, logging, on_host

PULLING = "its unit gets the images and starts the containers"

TABLE = '[[applications]]\nname = "{0}"\ndirectory = "{0}"\n'


@pytest.fixture
def project(tmp_path):
    text = '[docker]\napplications = ["shop"]\n' + TABLE.format("shop") + TABLE.format("blog")
    (tmp_path / "cdh.toml").write_text(text)
    return {KEY: Instructions(project=read_project(tmp_path))}


def report(*lines):
    return {"links": [line_of(state, text) for state, text in lines]}


def line_of(state, text):
    name, _, rest = text.partition(": ")
    code = "application-working" if rest in {PULLING, JOB[1]} else ""
    return {"name": "application", "state": state, "text": text, "remedy": "", "code": code, "application": name}


@pytest.mark.parametrize(
    ("value", "lines", "names"),
    [
        (None, [], ("shop",)),
        ([], ['APPLICATIONS="none"'], ()),
        ("none", ['APPLICATIONS="none"'], ()),
        ("all", ['APPLICATIONS="all"'], ("shop", "blog")),
        (["blog"], ['APPLICATIONS="blog"'], ("blog",)),
        ("blog, shop", ['APPLICATIONS="blog, shop"'], ("blog", "shop")),
    ],
)
def test_the_inventory_chooses_a_host_s_applications(project, value, lines, names):
    data = project | {"cdh_applications": value}
    assert mistakes("a", data) == []
    assert list(settings_lines(with_defaults(data))) == lines
    assert applications_of(data) == names


@pytest.mark.parametrize(("setting", "names"), [("", ("shop",)), ("applications = []", ())])
def test_a_project_s_own_empty_list_selects_no_application(tmp_path, setting, names):
    (tmp_path / "cdh.toml").write_text(f"[docker]\n{setting}\n{TABLE.format('shop')}")
    assert applications_of({KEY: Instructions(project=read_project(tmp_path))}) == names


def test_a_name_is_refused_only_if_the_package_s_project_is_known_to_lack_it(project):
    data = {"cdh_applications": ["shpo"]}
    assert mistakes("a", project | data) == [
        "a: cdh_applications: cdh.toml has no application 'shpo'; it has shop, blog"
    ]
    assert mistakes("a", project | data | {"cdh_package_name": "other"}) == []
    assert mistakes("a", {KEY: Instructions(project=read_project(None))} | data) == []


def test_each_application_s_line_counts():
    check = report(("broken", "blog: has stopped"), ("ok", "shop: serves"))
    assert application_states(check) == {"blog": "broken", "shop": "ok"}
    assert not is_fine(check, (), ())
    assert is_fine(check, ("application",), ())


@pytest.mark.parametrize(
    ("text", "pull", "code"), [(PULLING, "60", 0), (JOB[1], "60", 0), (PULLING, "0", 1), ("does not listen", "60", 1)]
)
@pytest.mark.slow
def test_the_timeout_does_not_run_while_the_unit_is_at_work(tmp_path, text, pull, code):
    starting, serving = json.dumps(report(("starting", f"shop: {text}"))), json.dumps(report(("ok", "shop: serves")))
    body = f"""if [ "$(grep -c check "$HOME/log")" -le 2 ]; then echo '{starting}'; else echo '{serving}'; fi"""
    logging(tmp_path, "consul-docker-host", body)
    fake_program(tmp_path / "bin", "systemctl", "")
    assert on_host(tmp_path, "healthy.py", "1", "[]", "[]", pull).returncode == code


@pytest.mark.parametrize(
    ("phases", "said", "seconds"),
    [
        ([(800, JOB), (80, DEAF), (1, SERVES)], "", 880),
        ([(100, JOB), (1, CRASHED)], CRASHED[1], 190),
        ([(30, CRASHED), (5, JOB)] * 100, CRASHED[1], 105),
        ([(1, JOB)], f"application: shop: after 990 s, {JOB[1]}", 990),
    ],
    ids=["slow job", "crash after it", "endless attempts", "endless job"],
)
def test_the_work_of_the_unit_has_a_limit_of_its_own(monkeypatch, capsys, phases, said, seconds):
    clock = Clock()
    lines = [line for length, line in phases for _ in range(length)]

    def output_of(program, *_, **__):
        state, text = lines[min(int(clock.now), len(lines) - 1)]
        return "same" if program == "systemctl" else json.dumps(report((state, f"shop: {text}")))

    monkeypatch.setattr(healthy, "time", clock)
    monkeypatch.setattr(healthy, "output_of", output_of)
    assert healthy.main("90", "[]", "[]", "900") == bool(said)
    assert said in capsys.readouterr().err
    assert clock.now == pytest.approx(seconds, abs=2)


@pytest.mark.parametrize(
    ("name", "version", "is_installed"),
    [
        ("docker-compose", "2.26.1-4", True),
        ("docker-compose-plugin", "5.0.1-1~debian.12~bookworm", True),
        ("docker-compose", "1.29.2-3", False),
        ("docker-compose-v2", "(none)", False),
    ],
)
def test_compose_2_is_installed_if_a_repository_has_it(tmp_path, name, version, is_installed):
    fake_program(tmp_path / "bin", "docker", '[ -e "$HOME/installed" ]')
    fake_program(tmp_path / "bin", "dpkg", '[ "$1" != -s ] || echo "Status: install ok installed"')
    fake_program(tmp_path / "bin", "apt-cache", f'[ "$2" != {name} ] || echo "  Candidate: {version}"')
    logging(tmp_path, "apt-get", '[ "$1" = update ] || touch "$HOME/installed"')
    assert on_host(tmp_path, "read_compose").stdout == "missing\n"
    done = on_host(tmp_path, "compose.sh", "deb")
    assert [line.split()[-1] for line in log_of(tmp_path)] == [name if is_installed else "update"]
    assert (done.returncode, "need Docker Compose 2" in done.stderr) == ((0, False) if is_installed else (1, True))
    assert on_host(tmp_path, "read_compose").stdout == ("" if is_installed else "missing\n")


@pytest.mark.parametrize(("state", "age", "looks"), [("active", 60, 1), ("active", 2, 2), ("inactive", 60, 2)])
def test_programs_that_have_run_for_a_while_need_no_second_look(monkeypatch, capsys, state, age, looks):
    clock, checks = Clock(), []
    clock.now = 100.0

    def output_of(program, *arguments, **_):
        if program == "systemctl":
            shown = f"Id=consul.service\nActiveState={state}\nStateChangeTimestampMonotonic={(100 - age) * 10**6}\n"
            return shown if arguments[0] == "show" else ""
        checks.append(json.dumps(report(("ok", "shop: serves"))))
        return checks[-1]

    monkeypatch.setattr(healthy, "time", clock)
    monkeypatch.setattr(healthy, "output_of", output_of)
    assert (healthy.main("90", "[]", "[]"), len(checks)) == (0, looks)
    assert capsys.readouterr().out.strip() == checks[-1]
