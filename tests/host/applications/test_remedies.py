"""No printed remedy moves or deletes what is in use or is not the application's. Each test runs the remedy."""

import json
import time

import pytest

from host_program import state
from host_program.applications import differences, left_data, unit
from host_program.applications.compose import StartError
from host_program.containers.large_logs import Log
from tests.host.applications.kit import COPY, DATA, VOLUME, remove
from tests.host.applications.remedy_kit import commands_of, fill, follow, path_in, refusal, run

BIND = DATA | {"target": "/rows"}
NEW = VOLUME | {"source": "new"}
TOP = {
    "volumes": {
        "rows": {},
        "new": {},
        "outer": {"external": True, "name": "outer"},
        "bound": {"driver_opts": {"type": "none", "o": "bind", "device": "ROOT/srv/bound"}},
    }
}
KINDS = {
    "named": VOLUME,
    "external": VOLUME | {"source": "outer"},
    "bind-backed": VOLUME | {"source": "bound"},
    "relative": BIND,
    "absolute": BIND | {"source": "ROOT/srv/up loads"},
    "anonymous": {"type": "volume", "target": "/rows"},
}
MOUNTABLE = [kind for kind in KINDS if kind != "anonymous"]
OWN = ("named", "relative", "anonymous")


@pytest.fixture
def version(host, release):
    """Give a function that releases web with these mounts, and perhaps worker; ROOT in a path is the host's prefix."""

    def start(*mounts, worker=None, **keys):
        others = {"worker": {"image": "db:1", "volumes": worker}} if worker else {}
        mounts, top, others = json.loads(json.dumps([mounts, TOP, others]).replace("ROOT", str(host.root)))
        return release(volumes=mounts, top=top, others=others, **keys)

    return start


def content(path):
    return {str(each.relative_to(path)): each.read_text() for each in path.rglob("*") if each.is_file()}


def mount_by_hand(docker, path):
    mount = {"Type": "bind", "Source": str(path), "Destination": "/x", "RW": False}
    docker.add_container("backup", "other:1", mounts=[mount], project="other")


def write_later(docker, *where, **keys):
    # The clock of file systems advances in steps of some milliseconds.
    time.sleep(0.02)
    fill(docker, *where, **keys)


def delete_what_is_offered(docker, application):
    """Run the deletion of each warning, and return how many there were."""
    offered = [commands_of(each.remedy, "to delete it") for each in left_data.warnings(application.host)]
    assert [run(docker, each) for each in offered] == [0] * len(offered)
    return sum(map(bool, offered))


@pytest.mark.parametrize("kind", MOUNTABLE)
def test_a_service_that_gets_its_own_storage_leaves_the_shared_one_to_its_sibling(docker, version, kind):
    version(KINDS[kind], worker=[KINDS[kind]])
    fill(docker)
    follow(docker, refusal(docker, lambda: version(KINDS[kind], worker=[NEW])).remedy)
    version(KINDS[kind], worker=[NEW])
    assert [content(path_in(docker, f"shop-{each}-1")) for each in ("web", "worker")] == [{"row": "order 1"}] * 2


@pytest.mark.parametrize(("old", "new"), [(old, new) for old in KINDS for new in MOUNTABLE if old != new])
def test_the_data_reaches_every_kind_of_storage_and_the_original_stays(docker, version, old, new):
    version(KINDS[old])
    fill(docker, name="sub/.row")
    original = path_in(docker)
    original.chmod(0o710)
    follow(docker, refusal(docker, lambda: version(KINDS[new])).remedy)
    version(KINDS[new])
    assert content(original) == content(path_in(docker)) == {"sub/.row": "order 1"}
    assert (path_in(docker) != original, path_in(docker).stat().st_mode & 0o777) == (True, 0o710)


def test_both_services_that_leave_a_shared_volume_get_its_data(docker, version):
    version(VOLUME, worker=[VOLUME])
    fill(docker)
    follow(docker, refusal(docker, lambda: version(NEW, worker=[BIND])).remedy)
    version(NEW, worker=[BIND])
    assert [content(path_in(docker, f"shop-{each}-1")) for each in ("web", "worker")] == [{"row": "order 1"}] * 2


def test_a_single_file_is_copied(host, docker, version):
    version(BIND | {"source": "./a.db"})
    host.write(f"{COPY}/shop/a.db", "order 1")
    follow(docker, refusal(docker, lambda: version(BIND | {"source": "./db/b.db"})).remedy)
    version(BIND | {"source": "./db/b.db"})
    assert (host.read(f"{COPY}/shop/a.db"), path_in(docker).read_text()) == ("order 1", "order 1")


def test_the_data_behind_a_link_is_copied_and_not_the_link(host, docker, version):
    host.write("mnt/disk/row", "order 1")
    (host.root / "link").symlink_to(host.root / "mnt/disk")
    version(BIND | {"source": "ROOT/link"})
    follow(docker, refusal(docker, lambda: version(VOLUME)).remedy)
    version(VOLUME)
    fill(docker, text="order 2")
    assert host.read("mnt/disk/row") == "order 1"


@pytest.mark.parametrize("inner", ["./data/sub", "./other/sub", "./apart"])
def test_a_nested_mount_has_its_data_wherever_it_goes(docker, version, inner):
    def mounts(outer, inner):
        return BIND | {"source": outer}, BIND | {"source": inner, "target": "/sub"}

    version(*mounts("./data", "./data/sub"))
    fill(docker)
    fill(docker, name="sub/a", text="inner")
    follow(docker, refusal(docker, lambda: version(*mounts("./other", inner))).remedy)
    version(*mounts("./other", inner))
    assert content(path_in(docker)) == {"row": "order 1", "sub/a": "inner"}
    assert content(path_in(docker, target="/sub")) == {"a": "inner"}


def test_a_service_does_not_start_with_the_part_that_was_copied_until_the_disk_was_full(docker, version):
    version(VOLUME)
    fill(docker)
    fill(docker, name="big", text="x" * 5000)
    remedy = refusal(docker, lambda: version(BIND)).remedy
    assert run(docker, commands_of(remedy, "to copy the data"), prelude="ulimit -c 0 -f 2") != 0
    refusal(docker, lambda: version(BIND))
    (path_in(docker) / "big").unlink()
    follow(docker, remedy)
    version(BIND)
    assert content(path_in(docker)) == {"row": "order 1"}


def test_no_command_copies_a_directory_into_itself(docker, version):
    version(BIND)
    fill(docker)
    assert "copy it yourself" in refusal(docker, lambda: version(BIND | {"source": "./data/pg"})).remedy


def test_no_command_copies_the_data_of_two_services_to_one_place(docker, version):
    version(VOLUME, worker=[BIND])
    fill(docker)
    fill(docker, "shop-worker-1")
    assert "copy it yourself" in refusal(docker, lambda: version(NEW, worker=[NEW])).remedy


@pytest.fixture
def copied_away(docker, version):
    """Give a function that copies storage of a kind to another volume, and writes there; it returns the original."""

    def copy(kind):
        version(KINDS[kind])
        fill(docker, name="sub/row")
        original = path_in(docker)
        follow(docker, refusal(docker, lambda: version(NEW)).remedy)
        version(NEW)
        write_later(docker, name="sub/row", text="order 2")
        return original

    return copy


@pytest.mark.parametrize("kind", ["named", "relative"])
def test_a_rollback_sets_the_applications_older_copy_aside(docker, version, copied_away, kind):
    original = copied_away(kind)
    follow(docker, refusal(docker, lambda: version(KINDS[kind])).remedy)
    version(KINDS[kind])
    assert content(path_in(docker)) == {"sub/row": "order 2"}
    assert content(original.with_name(f"{original.name}.~1~")) == {"sub/row": "order 1"}


@pytest.mark.parametrize(
    ("kind", "mounted"),
    [
        *((kind, None) for kind in MOUNTABLE if kind not in OWN),
        *((kind, path) for kind in ("named", "relative") for path in (".", "sub", "..")),
    ],
)
def test_an_older_copy_that_may_be_somebody_elses_is_left_to_the_administrator(
    docker, version, copied_away, kind, mounted
):
    original = copied_away(kind)
    if mounted:
        mount_by_hand(docker, (original / mounted).resolve())
    error = refusal(docker, lambda: version(KINDS[kind]))
    assert ("an older copy" in error.reason, "copy it yourself" in error.remedy) == (True, True)
    assert run(docker, f"cp -rT {path_in(docker)} '{original}'") == 0
    version(KINDS[kind])
    assert content(path_in(docker)) == {"sub/row": "order 2"}


def test_a_rollback_does_not_uncover_the_older_copy_below_a_nested_mount(docker, version):
    version(VOLUME)
    fill(docker, name="up loads/a")
    mounts = (VOLUME, NEW | {"target": "/rows/up loads"})
    follow(docker, refusal(docker, lambda: version(*mounts)).remedy)
    version(*mounts)
    write_later(docker, "shop-web-1", "/rows/up loads", name="a", text="order 2")
    assert "an older copy" in refusal(docker, lambda: version(VOLUME)).reason


def test_an_empty_directory_that_another_container_mounts_is_not_replaced(host, docker, version):
    version(VOLUME)
    fill(docker)
    (host.root / "srv/up loads").mkdir(parents=True)
    mount_by_hand(docker, host.root / "srv/up loads")
    assert "copy it yourself" in refusal(docker, lambda: version(KINDS["absolute"])).remedy


@pytest.mark.parametrize("new", [(), (VOLUME,)])
@pytest.mark.parametrize("path", ["var/log", "etc", "var/lib", ""])
def test_a_directory_of_the_operating_system_is_no_data_of_an_application(host, docker, version, path, new):
    host.write(f"{path}/mysql/ibdata1".lstrip("/"), "the host's")
    version(BIND | {"source": f"ROOT/{path}".rstrip("/")})
    application = version(*new)
    assert ("create web" in docker.events, left_data.read(application.host)) == (True, {})


@pytest.mark.parametrize("kind", KINDS)
def test_only_the_applications_own_storage_is_offered_for_deletion(host, docker, version, kind):
    application = version(KINDS[kind])
    fill(docker, name="PG_VERSION")
    original = path_in(docker)
    remove(host, docker, application)
    assert len(left_data.warnings(application.host)) == 1
    assert (delete_what_is_offered(docker, application), original.exists()) == (int(kind in OWN), kind not in OWN)


@pytest.mark.parametrize("mounted", [".", "sub", "sub/row", ".."])
@pytest.mark.parametrize("kind", OWN)
def test_storage_that_a_container_mounts_in_any_way_is_not_deleted(host, docker, version, kind, mounted):
    application = version(KINDS[kind])
    fill(docker, name="sub/row")
    original = path_in(docker)
    remove(host, docker, application)
    mount_by_hand(docker, (original / mounted).resolve())
    delete_what_is_offered(docker, application)
    assert content(original) == {"sub/row": "order 1"}


def test_a_monitor_that_mounts_the_whole_host_does_not_keep_data_from_deletion(host, docker, version):
    application = version(BIND)
    fill(docker)
    remove(host, docker, application)
    mount_by_hand(docker, host.root)
    assert delete_what_is_offered(docker, application) == 1


@pytest.mark.parametrize("has_started", [True, False])
def test_a_volume_is_not_deleted_while_its_next_application_has_no_containers(host, docker, release, has_started):
    application = release(volumes=[VOLUME])
    fill(docker)
    remove(host, docker, application)
    keys = {"name": "store", "volumes": [VOLUME], "top": {"volumes": {"rows": {"name": "shop_rows"}}}}
    if has_started:
        record = state.LEFT_DATA.read(application.host)
        release(**keys)
        application.write(state.LEFT_DATA, record)
        docker.containers.clear()
    else:
        with pytest.raises(StartError, match="manifest unknown"):
            release("missing:1", **keys)
    delete_what_is_offered(docker, application)
    assert host.read("volumes/shop_rows/row") == "order 1"


def test_the_warning_ends_without_the_loss_of_data(host, docker, version):
    application = version(VOLUME)
    fill(docker)
    remove(host, docker, application)
    (warning,) = left_data.warnings(application.host)
    command = commands_of(warning.remedy, "without a warning")
    assert run(docker, command.replace(" /", f" {host.root}/")) == 0
    assert (left_data.warnings(application.host), host.read("volumes/shop_rows/row")) == ([], "order 1")


def test_a_volume_gets_another_definition_without_the_loss_of_data(docker, release):
    def version(**keys):
        return release(volumes=[VOLUME], top={"volumes": {"rows": keys}})

    version()
    fill(docker)
    (difference,) = differences.current(version(labels={"backup": "daily"}))
    assert difference.remedy.endswith("give the volume another name there")
    follow(docker, refusal(docker, lambda: version(name="second")).remedy)
    assert (differences.current(version(name="second")), content(path_in(docker))) == ([], {"row": "order 1"})


def test_a_dropped_file_that_a_container_has_written_is_not_offered_for_deletion(host, version):
    version(BIND, files={"data/row": "seed"})
    host.write(f"{COPY}/shop/data/row", "order 1")
    assert (differences.current(version(BIND)), host.read(f"{COPY}/shop/data/row")) == ([], "order 1")


@pytest.mark.parametrize(
    ("mount", "name", "first", "second"),
    [
        (BIND | {"read_only": True}, "data/a", {"data/a": "1"}, {}),
        (BIND, "data/a", {}, {"data/a": "1"}),
        (BIND, "data/PG_VERSION", {}, {"data/PG_VERSION": "1"}),
    ],
)
def test_a_file_is_set_aside_only_while_its_application_is_stopped(host, docker, version, mount, name, first, second):
    version(mount, files=first)
    host.write(f"{COPY}/shop/{name}", "own")
    application = version(mount, files=second)
    (difference,) = differences.current(application)
    commands = difference.remedy.rpartition(": ")[2]
    assert commands.startswith(f"systemctl stop {application.unit} && ")
    assert run(docker, commands) == 0
    unit.start(application)
    assert [text for path, text in content(host.root / COPY).items() if ".saved" in path] == ["own"]
    assert differences.current(application) == []


@pytest.mark.parametrize("has_secrets", [False, True])
def test_the_remedy_for_an_own_env_file_keeps_the_hosts_secrets(host, docker, version, has_secrets):
    application = version()
    host.write(f"{COPY}/shop/.env", "A=own\n")
    if has_secrets:
        host.write(application.secrets[1:], "A=secret\n")
    assert run(docker, refusal(docker, version).remedy.rpartition("then: ")[2]) == 0
    version()
    assert host.read(f"{COPY}/shop/.env") == ("A=secret\n" if has_secrets else "A=own\n")


def test_a_log_that_is_emptied_stays_the_file_to_which_docker_writes(host, docker):
    path = host.root / "a b-json.log"
    with path.open("a", buffering=1) as log:
        log.write("old\n")
        assert run(docker, commands_of(Log(4, str(path), "web").remedy, "empty the log")) == 0
        log.write("new\n")
    assert path.read_text() == "new\n"


def test_the_saved_copy_that_is_offered_for_deletion_is_not_the_mounted_file(host, docker, version):
    mount = BIND | {"source": "./site.conf"}
    version(mount, files={"site.conf": "1"})
    host.write(f"{COPY}/shop/site.conf", "own")
    application = version(mount, files={"site.conf": "2"})
    (difference,) = differences.current(application)
    assert run(docker, commands_of(difference.remedy, "then")) == 0
    assert (differences.current(application), path_in(docker).read_text()) == ([], "2")
