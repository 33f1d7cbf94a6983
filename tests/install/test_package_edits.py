"""After an upgrade or a downgrade, a host has the files, units, names and services of a new host with that package."""

import contextlib
import difflib
import json
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.install.package_edits import QUERIES, install, write_version
from tests.support.packages import ADDRESS, DIG, NAME, wait_for_consul
from tests.support.releases import export_last_release, run_task
from tests.support.variants import build_variant

pytestmark = [
    pytest.mark.long,
    pytest.mark.sequence,
    pytest.mark.runs_on("debian-13", "rpm-12"),
    pytest.mark.timeout(900),
]
OWN = {"/etc/acme/own.conf": "the host's\n", "/etc/acme/replaced.conf": "the host's\n"}
PLACES = "/etc/acme /etc/dnsmasq.d /etc/consul.d /etc/profile.d /etc/environment /opt/acme /etc/systemd/system/acme*"
VIEWS = {
    "files": f"find {PLACES} /usr/lib/systemd/system/acme* -type f -printf '%m ' -exec md5sum {{}} ';' | sort -k 3",
    "symlinks": "find /etc/systemd/system/timers.target.wants/acme* -printf '%y %p %l\\n'",
    "units": f"systemctl list-units --plain --no-legend --state=active,failed 'acme*' '{NAME}*' | cut -d ' ' -f 1",
    "programs": "ps -eo args | sed -n 's/.* started[-]with//p' | sort",
    "tables": "nft list tables",
    "environment": "systemctl show-environment | grep CONSUL",
    "names": f"for name in {' '.join(QUERIES)}; do echo $name $({DIG} $name @{ADDRESS} | sort); done",
    "TTL": f"dig -p 8600 +noall +answer consul.service.consul @{ADDRESS} | awk '{{ print $2 }}'",
}


@pytest.fixture(scope="module")
def packages(tmp_path_factory, distribution):
    def build(number):
        directory = tmp_path_factory.mktemp("version") / "checkout"
        return build_variant(directory, distribution.family.value, settings=write_version(directory, number))

    return [build(0), build(1)]


@pytest.fixture(scope="module")
def new_host(lab, ready, upstream, distribution):
    """Give a function that starts a host with files of its own, and installs a package."""

    @contextlib.contextmanager
    def start(package):
        with lab.host(ready, name="host", resolv_conf=upstream.resolv_conf) as host:
            host.run("mkdir /etc/acme")
            for path, text in OWN.items():
                host.put(path, text)
            install(host, package)
            wait_for_consul(host)
            yield host

    return start


def seen_on(host):
    """Return all that is compared, without the host's own address."""
    found = {name: host.run(command, check=False).stdout for name, command in VIEWS.items()}
    node = json.loads(host.run(f"curl -s http://{ADDRESS}:8500/v1/catalog/node/host", check=False).stdout or "null")
    if node:
        services = sorted((each["Service"], each["Port"], each["Tags"]) for each in node["Services"].values())
        found["catalog"] = f"{services} {node['Node']['Meta'].get('rack')}"
    return {name: text.replace(host.address(), "ADDRESS").splitlines() for name, text in found.items()}


@pytest.fixture(scope="module")
def expected(new_host, packages):
    """Give what a new host has with each version."""

    def look(package):
        with new_host(package) as host:
            host.wait_until(
                f"{DIG} cache.service.consul @{ADDRESS} | grep . && {NAME} check --json | grep -v starting", 60
            )
            host.wait_until(f"! systemctl is-active {NAME}-away.service", 30)
            return seen_on(host)

    with ThreadPoolExecutor() as pool:
        return list(pool.map(look, packages))


def assert_becomes(host, wanted):
    """Consul restarts after the package manager has ended, so the host gets a moment."""
    with contextlib.suppress(AssertionError):
        host.wait_until(lambda: not differences(host, wanted), 30)
        return
    found = differences(host, wanted)
    assert not found, "\n".join(found)


def differences(host, wanted):
    """Return the lines that only this host has, or only a new one."""
    seen = seen_on(host)
    lines = (line for name in wanted for line in difflib.ndiff(wanted[name], seen.get(name, ())))
    return [line for line in lines if line[0] in "+-"]


def test_the_two_versions_differ_in_all_that_is_compared(expected):
    first, second = expected
    assert [name for name in first if first[name] == second[name]] == []
    assert {"db.site.test 192.0.2.1", "deleted.service.consul ADDRESS"} <= set(first["names"])
    assert {"acme-linked.timer", "acme-enabled.timer"} & set(first["units"]) == {"acme-linked.timer"}


def test_forwards_and_back_a_host_equals_a_new_one(new_host, packages, expected):
    with new_host(packages[0]) as host:
        for number in (1, 0, 1):
            install(host, packages[number])
            assert_becomes(host, expected[number])


def test_an_edited_file_is_kept_and_named_until_it_is_removed(new_host, packages):
    path = "/etc/dnsmasq.d/old.conf"
    with new_host(packages[0]) as host:
        host.put(path, "host-record=old.site.test,192.0.2.99\n")
        assert f"keeping your {path}, which the package no longer has" in install(host, packages[1])
        host.wait_until(f"{DIG} old.site.test @{ADDRESS} | grep 192.0.2.99", 20)
        report = json.loads(host.run([NAME, "check", "--json"], check=False).stdout)
        (line,) = [each for each in report["links"] if each["name"] == "data"]
        assert line["text"].startswith(f"keeps {path}, which the package has dropped")
        host.run(line["remedy"].partition(";")[0], seconds=180)
        assert f"keeps {path}" not in host.run([NAME, "check"], check=False).stdout
        install(host, packages[0])
        assert "192.0.2.4" in host.file(path).text


@pytest.mark.needs("history")
def test_from_the_last_release_and_back_to_it(new_host, packages, expected, distribution, tmp_path):
    source = export_last_release(tmp_path / "source")
    (source / "own.toml").write_text(write_version(source, 0))
    run_task(source, f"build.{distribution.family}", "--backend=nfpm", "--settings=own.toml")
    (released,) = source.glob(f"dist/*.{distribution.family}")
    with new_host(released) as host:
        as_new = seen_on(host)["files"]
        install(host, packages[1])
        assert_becomes(host, expected[1])
        install(host, released)
        assert_becomes(host, expected[0] | {"files": as_new})
