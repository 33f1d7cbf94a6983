"""Root asks the cloud for Consul's servers before Consul starts; what Consul gets then needs no credentials."""

import json

import pytest

from host_program.consul.rendering import autojoin
from host_program.settings import load_host
from tests.host.conftest import FakeHost

ASKED = "provider=aws tag_key=consul tag_value=server"
PREFIX = "2026-01-01T00:00:00.000Z [INFO]  agent:"
NEWER = f'{PREFIX} (LAN) joining: lan_addresses=["10.0.0.1", "2001:db8::1"]'
OLDER = f"{PREFIX} (LAN) joining: [10.0.0.1 2001:db8::1]"
NOTHING = f'{PREFIX} Join cluster failed, will retry: cluster=LAN error="No servers to join"'


@pytest.fixture
def cloud(host: FakeHost, monkeypatch: pytest.MonkeyPatch) -> FakeHost:
    """Give a host that asks the cloud."""
    host.configure(f"RETRY_JOIN='{ASKED}; 10.0.0.9'\n")
    (host.root / "run/consul-docker-host").mkdir(parents=True, exist_ok=True)
    host.replace("consul", "exit 1")
    monkeypatch.setenv("PATH", f"{host.fakes}:/usr/bin:/bin")
    monkeypatch.setattr(autojoin, "SECONDS", 5.0)
    return host


def answer(host: FakeHost, line: str) -> dict[str, object]:
    """Let the agent log a line, and return the settings for joining."""
    host.replace("consul", f"echo '{line}'; exec sleep 20")
    settings = load_host(str(host.root))
    assert autojoin.find(settings), "the guard is to open or close the service"
    return autojoin.replace(settings, {"retry_join": [ASKED, "10.0.0.9"]})


@pytest.mark.parametrize("line", [NEWER, OLDER])
def test_consul_joins_the_servers_that_root_has_found(cloud: FakeHost, line: str) -> None:
    # It ends after some attempts, so that the cloud is asked again.
    assert answer(cloud, line) == {"retry_join": ["10.0.0.9", "10.0.0.1", "2001:db8::1"], "retry_max": 20}
    found = cloud.root / "run/consul-docker-host/cloud-servers"
    assert found.stat().st_mode & 0o777 == 0o600
    assert not (found.parent / "cloud-join").exists()


def test_the_guard_closes_the_service_after_another_question(cloud: FakeHost) -> None:
    """The new words were in Consul's files until the cloud answered, and had opened it."""
    answer(cloud, NEWER)
    assert not autojoin.find(load_host(str(cloud.root))), "nothing has changed"
    cloud.configure("RETRY_JOIN='provider=gce tag_value=server'\n")
    assert autojoin.find(load_host(str(cloud.root)))


@pytest.mark.parametrize("former", ["", f"RETRY_JOIN='{ASKED}'\n"])
def test_a_new_question_opens_no_credentials_before_consul_starts_with_it(cloud: FakeHost, former: str) -> None:
    """An administrator applies the line, and a server restarts only when its cluster can do without it."""
    cloud.write("etc/passwd", "consul:x:990:990::/:/bin/false\n")
    cloud.fake("ip", "exit 0")
    cloud.configure(former)
    cloud.replace("consul", f"echo '{NEWER}'; exec sleep 20")
    autojoin.find(load_host(str(cloud.root)))
    cloud.replace("consul", "exit 0")

    cloud.configure("RETRY_JOIN='provider=gce tag_value=server'\n")
    cloud.script("render", "consul", "--now")

    assert "provider=gce" in cloud.read("run/consul-docker-host/consul.d/join.json"), "Consul is restarted for it"
    assert "169.254.169.254" in cloud.script("guard", "rules").stdout


def test_consul_asks_itself_where_root_finds_nothing(cloud: FakeHost) -> None:
    answer(cloud, NEWER)
    assert answer(cloud, NOTHING) == {"retry_join": [ASKED, "10.0.0.9"]}
    assert not (cloud.root / "run/consul-docker-host/cloud-servers").exists()


@pytest.mark.parametrize(("line", "is_unknown"), [(NOTHING, False), (NOTHING.replace("No servers", "Moon"), True)])
def test_an_unknown_log_is_reported(cloud: FakeHost, capsys, line: str, is_unknown: bool) -> None:
    answer(cloud, NEWER)
    assert answer(cloud, line) == {"retry_join": [ASKED, "10.0.0.9"]}
    assert ("does not know" in capsys.readouterr().err) == is_unknown


@pytest.mark.parametrize("word", ["password=hunter2", "secret_access_key=hunter2", "my_token=hunter2"])
def test_consul_gets_no_credentials_that_it_would_show(cloud: FakeHost, word: str) -> None:
    """Its API shows passwords to every container, and its log shows the keys as well."""
    secret = f"provider=os {word} tag_key=consul"
    cloud.configure(f"RETRY_JOIN='{secret}; 10.0.0.9'\n")
    host = load_host(str(cloud.root))
    assert autojoin.replace(host, {"retry_join": [secret, "10.0.0.9"]}) == {
        "retry_join": ["10.0.0.9"],
        "retry_max": 20,
    }
    # Consul goes on trying, and ends, so that root asks the cloud again.
    assert autojoin.replace(host, {"retry_join": [secret]}) == {
        "retry_join": ["the-cloud-has-named-no-server.invalid"],
        "retry_max": 20,
    }


def test_a_new_question_gives_consul_no_credentials_either(cloud: FakeHost) -> None:
    """Until its restart Consul may read the file again, and then shows what is in there."""
    answer(cloud, NEWER)
    document = {"retry_join": ["provider=os password=hunter2", "10.0.0.9"]}
    shown = autojoin.replace(load_host(str(cloud.root)), document)
    assert shown == {"retry_join": ["10.0.0.9"], "retry_max": 20}


def test_other_words_than_those_that_were_asked_are_not_replaced(cloud: FakeHost) -> None:
    answer(cloud, NEWER)
    document = {"retry_join": ["provider=gce tag_value=server"]}
    assert autojoin.replace(load_host(str(cloud.root)), document) == document


def test_the_guard_closes_the_service_when_the_servers_are_known(host: FakeHost) -> None:
    host.configure(f"RETRY_JOIN='{ASKED}'\n")
    host.write("etc/passwd", "consul:x:990:990::/:/bin/false\n")
    host.fake("ip", "exit 0")
    guard = "usr/lib/consul-docker-host/guard rules"
    assert "169.254.169.254" not in host.run(guard).stdout
    host.write("run/consul-docker-host/cloud-servers", json.dumps({"asked": [ASKED], "servers": ["10.0.0.1"]}))
    assert "169.254.169.254" in host.run(guard).stdout
