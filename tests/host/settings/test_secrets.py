"""Tokens, gossip keys and PEM files are read as editors save them, and a fault never shows the content."""

import pytest

from host_program.consul.api import read_token
from host_program.consul.secret_files import file_fault
from host_program.settings.secrets import normalise
from tests.host.consul.test_secret_files import KEY, TOKEN

PEM = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-be"])
@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
def test_any_encoding_and_line_end_is_read(encoding, end):
    for kind, text in {"token-file": TOKEN, "gossip-key-file": KEY}.items():
        assert normalise(kind, f" {text} {end}{end}".encode(encoding)) == text.encode()
    assert normalise("certificate-file", PEM.replace("\n", end).encode(encoding)).decode().replace("\r\n", "\n") == PEM


def test_an_indented_certificate_is_read():
    assert normalise("certificate-file", f"  {PEM}".replace("\n", "\n  ").encode()) == PEM.encode()


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        (f'"{TOKEN}"', "must contain only the token's SecretID"),
        (f'{{"SecretID":"{TOKEN}"}}', "must contain only the token's SecretID"),
        (f"CONSUL_HTTP_TOKEN={TOKEN}", "must contain only the token's SecretID"),
        (f"SecretID: {TOKEN}", "must contain only the token's SecretID"),
        ("null", "must contain only the token's SecretID"),
        (f"{TOKEN}\n{TOKEN}", "contains more than one token"),
        (f"{TOKEN}\u200b", "contains a character that no token has"),
        ("\ufeff\r\n", "is empty"),
        pytest.param(TOKEN + "\n" * 65536, "is larger than 64 KB", id="large"),
    ],
)
def test_a_wrong_token_is_reported_and_not_sent(read, tmp_path, content, reason):
    (tmp_path / "token").write_text(content)
    host = read("AGENT_TOKEN_FILE=/token")
    assert file_fault(host, "AGENT_TOKEN_FILE").startswith(f"/token {reason}")
    assert TOKEN not in file_fault(host, "AGENT_TOKEN_FILE")
    assert read_token(host, "AGENT_TOKEN_FILE") == ""
