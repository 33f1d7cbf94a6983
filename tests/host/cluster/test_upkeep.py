"""Certificates of the real Consul: their dates, their renewal, and the rendering that follows only a change."""

import ssl
import subprocess
import time
from pathlib import Path

import pytest

from host_program import state
from host_program.cluster import peers, pki, store, upkeep
from host_program.settings import FILE, membership
from host_program.system import certificates
from tests.host.cluster.member_kit import CERTIFICATE, as_member, new_host, rendering, write
from tests.host.judge import consul_program

DAY = 24 * 3600


@pytest.fixture(scope="module", autouse=True)
def _consul():
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", str(consul_program().parent), prepend=":")
        # No agent runs.
        patch.setattr(peers, "refresh", lambda _: False)
        yield


@pytest.fixture(scope="module")
def files(rendered, tmp_path_factory):
    host = new_host(rendered, tmp_path_factory.mktemp("ca"))
    with pytest.MonkeyPatch.context() as patch:
        # From 2050 on, a year has four digits.
        patch.setattr(pki, "CA_DAYS", 40 * 365)
        ca, key = pki.server_ca(host)
    certificate = pki.server_certificate(host, "east", ca, key)
    return {membership.CA: ca, membership.CA_KEY: key, membership.CERTIFICATE: certificate}


@pytest.fixture
def server(rendered, tmp_path, files):
    return as_member(new_host(rendered, tmp_path), "server", files)


def by_openssl(text):
    shown = subprocess.check_output(["openssl", "x509", "-noout", "-dates"], input=text, text=True)
    return tuple(ssl.cert_time_to_seconds(line.partition("=")[2]) for line in shown.splitlines())


def copy_for_consul(host):
    return Path(host.path(f"{state.CONSUL_TLS}/cert.pem")).read_text()


def test_the_dates_are_those_that_openssl_reads(files):
    texts = (files[membership.CERTIFICATE], files[membership.CA])
    expected = [by_openssl(text) for text in texts]
    assert [round((end - begin) / DAY) for begin, end in expected] == [365, 40 * 365]
    assert certificates.read_pem("".join(texts)) == expected
    assert certificates.read_pem("".join(texts).replace("\n", "\r\n")) == expected


def test_no_part_of_a_certificate_is_one(files):
    whole = ssl.PEM_cert_to_DER_cert(files[membership.CA])
    for length in range(len(whole)):
        with pytest.raises(ValueError, match="is not a certificate"):
            certificates.read_der(whole[:length])


@pytest.mark.parametrize(("days", "is_due"), [(-1, True), (0, False), (274, False), (276, True), (400, True)])
def test_a_certificate_is_renewed_90_days_before_its_end(server, monkeypatch, days, is_due):
    now = time.time() + days * DAY
    monkeypatch.setattr(time, "time", lambda: now)
    assert upkeep.is_due(server) is is_due


def test_a_damaged_certificate_is_replaced_for_consul_too(server):
    store.replace(server, membership.CERTIFICATE, CERTIFICATE)
    assert upkeep.main(server, []) == 0
    assert not upkeep.is_due(server)
    assert copy_for_consul(server) == store.read(server, membership.CERTIFICATE)


def test_only_a_renewal_is_rendered_also_that_of_a_killed_run(server):
    rendering(server)
    write(server, FILE, "NODE_NAME=unfinished\n")
    assert upkeep.main(server, []) == 0
    assert "unfinished" not in Path(server.path(f"{state.CONSUL_ABOVE}/host.json")).read_text()
    before = copy_for_consul(server)
    upkeep.renew(server)
    assert upkeep.main(server, []) == 0
    assert before != copy_for_consul(server) == store.read(server, membership.CERTIFICATE)
