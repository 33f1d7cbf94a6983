"""A new server gets a certificate from a backup whose CA has expired."""

import subprocess
import time

import pytest

from host_program.cluster import pki
from host_program.cluster.pki import extend_if_expired
from host_program.system.output import Failure
from tests.host.cluster.member_kit import new_host
from tests.host.judge import consul_program


def test_an_expired_ca_is_extended_and_members_accept_what_it_signs(rendered, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(consul_program().parent), prepend=":")
    host = new_host(rendered, tmp_path / "root")
    ca, key = pki.server_ca(host)
    assert extend_if_expired(host, ca, key) == ca
    (tmp_path / "ca.pem").write_text(ca)
    (tmp_path / "key").write_text(key)
    expire = ["openssl", "x509", "-in", "ca.pem", "-signkey", "key", "-days", "0"]
    expired = subprocess.check_output(expire, cwd=tmp_path, text=True)
    time.sleep(1.1)
    with pytest.raises(Failure, match="expired"):
        pki.server_certificate(host, "east", expired, key)

    certificate = pki.server_certificate(host, "east", extend_if_expired(host, expired, key), key)
    verify = ["openssl", "verify", "-CAfile", "ca.pem"]
    assert subprocess.check_output(verify, cwd=tmp_path, input=certificate, text=True) == "stdin: OK\n"

    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(Failure, match="nothing is changed; install openssl"):
        extend_if_expired(host, expired, key)
