"""systemd's unit files, read as systemd reads them."""

import shutil

import pytest

from host_program.settings import Host, load_host
from host_program.system import unit_files
from tests.host.conftest import FakeHost

UNIT = "consul.service"
COMMAND = "/usr/bin/consul agent"


@pytest.fixture
def place(host: FakeHost) -> FakeHost:
    # Our own drop-ins are not what is tested here.
    shutil.rmtree(host.root / "usr/lib/systemd/system/consul.service.d")
    return host


def loaded(host: FakeHost) -> Host:
    return load_host(str(host.root))


def commands(host: FakeHost, **options: bool) -> list[str]:
    unit = unit_files.load(loaded(host), UNIT, **options)
    assert unit
    return [f"{entry.place} {entry.value}" for entry in unit.all("ExecStart")]


def test_the_unit_of_the_administrator_comes_before_the_package_s(place: FakeHost) -> None:
    place.write("usr/lib/systemd/system/consul.service", "[Service]\nExecStart=/vendor\n")
    assert commands(place) == ["/usr/lib/systemd/system/consul.service:2 /vendor"]
    place.write("etc/systemd/system/consul.service", "[Service]\n# x\n\nExecStart = /own \\\n  # y\n  arg\n")
    assert commands(place) == ["/etc/systemd/system/consul.service:4 /own  arg"]


def test_drop_ins_apply_in_the_order_of_their_names_whatever_their_directory(place: FakeHost) -> None:
    place.write("lib/systemd/system/consul.service", "[Service]\nExecStart=/vendor\n")
    place.write("usr/lib/systemd/system/consul.service.d/10-a.conf", "[Service]\nExecStart=\nExecStart=/a\n")
    place.write("run/systemd/system/consul.service.d/05-b.conf", "[Service]\nExecStart=\nExecStart=/b\n")
    assert commands(place) == ["/usr/lib/systemd/system/consul.service.d/10-a.conf:3 /a"]
    # Of two with the same name, the one below /etc counts.
    place.write("etc/systemd/system/consul.service.d/10-a.conf", "[Service]\n")
    assert commands(place) == ["/run/systemd/system/consul.service.d/05-b.conf:3 /b"]
    (place.root / "etc/systemd/system/consul.service.d/05-b.conf").symlink_to("/dev/null")
    assert commands(place) == ["/lib/systemd/system/consul.service:2 /vendor"]
    place.write("etc/systemd/system/service.d/99-all.conf", "[Service]\nExecStart=\nExecStart=/all\n")
    assert commands(place) == ["/etc/systemd/system/service.d/99-all.conf:3 /all"]


def test_our_own_drop_ins_are_left_out(place: FakeHost) -> None:
    place.write("lib/systemd/system/consul.service", "[Service]\nExecStart=/vendor\n")
    ours = "run/systemd/generator.early/consul.service.d/50-consul-docker-host.conf"
    place.write(ours, "[Service]\nExecStart=\nExecStart=/ours\n")
    assert commands(place) == ["/lib/systemd/system/consul.service:2 /vendor"]
    assert commands(place, with_ours=True) == [f"/{ours}:3 /ours"]


def test_a_mask_is_known(place: FakeHost) -> None:
    assert unit_files.load(loaded(place), UNIT) is None
    place.write("lib/systemd/system/consul.service", "[Service]\nExecStart=/vendor\n")
    (place.root / "etc/systemd/system").mkdir(parents=True)
    (place.root / "etc/systemd/system/consul.service").symlink_to("/dev/null")
    unit = unit_files.load(loaded(place), UNIT)
    assert unit
    assert (unit.is_masked, unit.all("ExecStart")) == (True, [])


def test_an_instance_has_the_file_of_its_template(place: FakeHost) -> None:
    place.write("etc/systemd/system/consul@.service", "[Service]\nExecStart=/vendor -config-dir=/etc/consul/%i\n")
    unit = unit_files.load(loaded(place), "consul@server.service")
    assert unit
    words = unit_files.command_words(unit.all("ExecStart")[0].value, {}, unit_files.specifiers_of(unit.name))
    assert words == ["/vendor", "-config-dir=/etc/consul/server"]


def test_variables_come_from_the_unit_and_its_files(place: FakeHost) -> None:
    place.write(
        "etc/systemd/system/consul.service",
        '[Service]\nEnvironment="A=one two" B=three\nEnvironment=C=four\nEnvironmentFile=-/etc/default/consul\n'
        "EnvironmentFile=-/etc/missing\n",
    )
    place.write("etc/default/consul", "# x\nB='five six'\nD=\"a \\\n b\"\n; y\nE=\\$x\r\nwrong\n")
    unit = unit_files.load(loaded(place), UNIT)
    assert unit
    assert unit_files.environment_of(loaded(place), unit) == {
        "A": "one two",
        "B": "five six",
        "C": "four",
        "D": "a  b",
        "E": "$x",
    }


ENVIRONMENT = {"OPTIONS": "-server -node a", "NAME": "x y", "EMPTY": ""}
LINES = {
    "plain words": (f"{COMMAND} -a  -b", ["-a", "-b"]),
    "prefixes": (f"-+{COMMAND} -a", ["-a"]),
    "quotes": (f"""{COMMAND} "-a b" '-c "d"' -e="f g" "" """, ["-a b", '-c "d"', "-e=f g", ""]),
    "escapes": (rf'{COMMAND} -a\x20b "c\"d" e\\f', ["-a b", 'c"d', "e\\f"]),
    "a variable that is a word": (f"{COMMAND} $OPTIONS $EMPTY", ["-server", "-node", "a"]),
    "a variable in braces": (f"{COMMAND} -node=${{NAME}} ${{EMPTY}}", ["-node=x y", ""]),
    "a variable within a word": (f"{COMMAND} -node=$NAME", ["-node=$NAME"]),
    "dollars": (f"{COMMAND} -a=$$b$${{c}}", ["-a=$b${c}"]),
    "a variable that nobody sets": (f"{COMMAND} $NOBODY -a=${{NOBODY}}", ["-a="]),
    "no variables": (f":{COMMAND} $OPTIONS", ["$OPTIONS"]),
    "specifiers": (f"{COMMAND} -pid-file=%t/%N.pid %%x", ["-pid-file=/run/consul.pid", "%x"]),
    "a second command": (f"{COMMAND} -a ; /bin/true", ["-a"]),
    "a quoted semicolon": (f'{COMMAND} ";" -a', [";", "-a"]),
}


@pytest.mark.parametrize("name", LINES)
def test_a_command_line_is_split_as_systemd_does(name: str) -> None:
    line, words = LINES[name]
    found = unit_files.command_words(line, ENVIRONMENT, unit_files.specifiers_of(UNIT))
    assert found == ["/usr/bin/consul", "agent", *words]


def test_quotes_in_a_variable_keep_words_together() -> None:
    text = "FLAGS=\"-retry-join=\\\"provider=aws tag_key=k\\\" -node 'a b' -datacenter eu\"\nRAW='a\\d'\nPLAIN=a\\ b\n"
    variables = unit_files.read_environment_file(text)
    words = unit_files.command_words("/usr/bin/consul agent $FLAGS ${RAW}", variables, {})
    assert words == [
        *COMMAND.split(),
        "-retry-join=provider=aws tag_key=k",
        "-node",
        "a b",
        "-datacenter",
        "eu",
        "a\\d",
    ]
    assert variables["PLAIN"] == "a b"
