"""Host data: every mistake with host, key and remedy, and nothing of a secret."""

from pathlib import Path

import pytest

from pyinfra_deploy.inventory.data import DEFAULTS, mistakes, secret_text, settings_lines, text_of


def test_the_defaults_and_foreign_keys_are_right() -> None:
    assert mistakes("a", {**DEFAULTS, "ssh_user": "root"}) == []
    assert mistakes("a", {**DEFAULTS, "cdh_host_ip": None, "cdh_bootstrap_expect": 3, "cdh_upstreams": []}) == []


def test_lines_name_the_secrets_on_the_host_and_leave_out_what_is_not_set() -> None:
    data = {**DEFAULTS, "cdh_join": ["a", "b"], "cdh_gossip_key": "secrets/gossip"}
    assert settings_lines(data) == (
        'RETRY_JOIN="a b"',
        "GOSSIP_KEY_FILE=/etc/consul-docker-host/secrets/gossip_key",
    )


@pytest.mark.parametrize(
    ("data", "lines"),
    [
        ({"cdh_secure_cluster": True, "cdh_role": "server", "cdh_datacenter": "eu"}, ['DATACENTER="eu"']),
        ({"cdh_join_token_file": "/run/token", "cdh_role": "server"}, ['JOIN_TOKEN_FILE="/run/token"']),
        ({"cdh_backup_keep": 0, "cdh_metrics_file": "/a.prom"}, ['BACKUP_KEEP="0"', 'METRICS_FILE="/a.prom"']),
        ({"cdh_backup_command": 'cp "$BACKUP_FILE" /mnt'}, ["""BACKUP_COMMAND='cp \\"$BACKUP_FILE\\" /mnt'"""]),
    ],
)
def test_lines_of_a_member(data, lines):
    assert mistakes("a", data) == []
    assert list(settings_lines(DEFAULTS | data)) == lines


def test_cloud_joins_stand_between_semicolons() -> None:
    assert text_of(["provider=aws a=b", "provider=gce c=d"]) == "provider=aws a=b;provider=gce c=d"


@pytest.mark.parametrize(
    ("data", "reason"),
    [
        ({"cdh_rol": "server"}, "cdh_rol: unknown key; did you mean cdh_role?"),
        ({"CDH_ROLE": "server"}, "CDH_ROLE: unknown key; did you mean cdh_role?"),
        ({"cdh-role": "server"}, "cdh-role: unknown key; did you mean cdh_role?"),
        ({"cdh_package_name": "Acme Host"}, "cdh_package_name: 'Acme Host' is not a package name"),
        ({"cdh_role": "boss"}, "cdh_role: 'boss' is not valid; use client, server"),
        ({"cdh_datacenter": 'a"b'}, "cdh_datacenter: contains a quote"),
        ({"cdh_datacenter": "FRA 1"}, 'cdh_datacenter: "FRA 1" may contain only letters, digits, - and _'),
        ({"cdh_host_ip": "300.1.1.1"}, 'cdh_host_ip: "300.1.1.1" is not an IP address'),
        (
            {"cdh_upstreams": ["10.0.0.2", "dns.example"]},
            'cdh_upstreams: "dns.example" is not an IP address (with #port',
        ),
        ({"cdh_bootstrap_expect": "three"}, 'cdh_bootstrap_expect: "three" must be a number from 0 to 99'),
        ({"cdh_join": "http://a"}, 'cdh_join: "http://a" is not an address or a name'),
        ({"cdh_secure_cluster": "yes"}, "cdh_secure_cluster: 'yes' is not True or False"),
        ({"cdh_secure_cluster": True, "cdh_acl": "off"}, "cdh_acl: contradicts cdh_secure_cluster"),
        ({"cdh_join_token_file": "/a", "cdh_bootstrap_expect": 3}, "expect: contradicts cdh_join_token_file"),
        ({"cdh_backup_command": "a\nb"}, "cdh_backup_command: cannot be written as one line"),
        ({"cdh_backup_dir": "backups"}, "cdh_backup_dir: "),
        ({"cdh_patience": 0}, "cdh_patience: 0 is not a number of seconds"),
        ({"cdh_may_break": ["dcoker"]}, "'dcoker': is not an item of the check; known: settings, disk, "),
        (
            {"cdh_extra_packages": "docker.io"},
            "cdh_extra_packages: 'docker.io' is a string; write a list: ['docker.io']",
        ),
        ({"cdh_repository_url": "https://x"}, "cdh_version: is needed with cdh_repository_url"),
        ({"cdh_gossip_key": "/nowhere"}, "cdh_gossip_key: /nowhere: no such file"),
    ],
)
def test_a_mistake_is_named_with_host_and_key(data: dict[str, object], reason: str) -> None:
    found = mistakes("docker-1", data)
    assert any(line.startswith("docker-1: ") and reason in line for line in found), found


def test_a_secret_that_others_may_read_is_refused_and_a_certificate_is_not(tmp_path: Path) -> None:
    path = tmp_path / "secret"
    path.write_text("-----BEGIN CERTIFICATE-----\nword-of-passage")
    path.chmod(0o644)
    names = ("cdh_ca", "cdh_cert", "cdh_key")
    found = mistakes("a", dict.fromkeys(names, str(path)))
    assert found == [f"a: cdh_key: {path}: other users can read it; run: chmod 0600 {path}"]
    assert "word-of-passage" not in str(found)


@pytest.mark.parametrize(
    ("text", "is_key"),
    [
        (b"pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=\n", True),
        (b"Jm1hbmRhdG9yeSBrZXk/Pw==", True),
        (b"open sesame", False),
        (b"\xff", False),
        ("Jm1hbmRhdG9yeSBrZXk/Pw==\r\n".encode("utf-16"), True),
    ],
)
def test_a_gossip_key_is_one_as_consul_makes_it(tmp_path: Path, text: bytes, *, is_key: bool) -> None:
    path = tmp_path / "key"
    path.write_bytes(text)
    path.chmod(0o600)
    found = mistakes("a", {"cdh_gossip_key": str(path)})
    reason = f'a: cdh_gossip_key: {path}: is not the base64 of 16, 24 or 32 bytes, as "consul keygen" prints it'
    assert found == ([] if is_key else [reason])
    assert not is_key or secret_text(path).endswith("=\n")
