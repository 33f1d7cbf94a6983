"""A join token is read however it was saved, and never misread."""

import contextlib

import pytest

from host_program.cluster.join_token import JoinToken, encode, parse

SERVERS = ["192.0.2.1", "2001:db8::1"]
TOKEN = JoinToken(
    "client", "east", "consul", "8300 8301 8302", SERVERS, "a certificate\n", "a key", "a secret", 18 * 10**8
)
# Every later release reads this text.
STORED = (
    "CDH1-client-eNotjd0KwjAMhV9l5HqMtt7MvoqKxC5KsbYjqaKI725alouTw3fy8wUuicBDSJFyhREWrBjUEisllM7KA2NuUyXL"
    "MylZC1dRMO-MGVRsE6eBEL-INTqA3bvJTG6yip0x1i-X2XsLpxEC6i4OgbjGawxY6Zh16lZE4nq-06fHrbeLgal2sNkR6L1GJv1i"
    "Z7PV7w9SFzxi"
)
WRAPPED = "\r\n  ".join(STORED[at : at + 60] for at in range(0, len(STORED), 60))


@pytest.mark.parametrize("token", [TOKEN, TOKEN._replace(role="server", expires=0)])
def test_a_token_is_one_word_that_names_its_role(token):
    text = encode(token)
    assert (text.split(), text.split("-")[:2], parse(text.encode())) == ([text], ["CDH1", token.role], token)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be"])
@pytest.mark.parametrize("form", ["{}", "{}\n", "\n {}\r\n\r\n", '"{}"\n', "'{}'", "`{}`", WRAPPED])
def test_it_is_read_as_people_save_it(form, encoding):
    assert parse(form.format(STORED).encode(encoding)) == TOKEN


def test_the_quotes_of_a_word_processor_are_ignored():
    assert parse(f"\u201c{STORED}\u201d".encode()) == TOKEN


def test_no_part_of_it_is_a_token():
    for length in range(len("CDH1-"), len(STORED)):
        with pytest.raises(ValueError, match=r"^is a damaged or incomplete join token; copy all of it"):
            parse(STORED[:length].encode())


def test_a_changed_character_never_gives_another_token():
    accepted = {}
    for at, character in enumerate(STORED):
        for other in sorted(set("A7_x") - {character}):
            with contextlib.suppress(ValueError):
                accepted[at] = parse(f"{STORED[:at]}{other}{STORED[at + 1 :]}".encode())
    # Only the padding bits of deflate and base64 mean nothing.
    assert all(token == TOKEN and at > len(STORED) - 10 for at, token in accepted.items())


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        (" \r\n", "is empty; print one on a server: consul-docker-host token"),
        (f"K10{'0' * 64}::server:{'0' * 32}", "is not a join token of consul-docker-host, which begins with CDH1-"),
        (f"SWMTKN-1-{'0' * 50}-{'0' * 25}", "is not a join token of consul-docker-host"),
        ("00000000-0000-0000-0000-000000000000", "is not a join token of consul-docker-host"),
        (STORED.replace("CDH1", "CDH2"), "is a join token of a later version of consul-docker-host; upgrade"),
        (STORED.replace("-client-", "-server-"), "is a damaged or incomplete join token"),
        (f"{STORED}\nConnection to server closed.\n", "is a damaged or incomplete join token"),
        (f"{STORED}\n{STORED}\n", "has more than one join token"),
        pytest.param(STORED + " " * 70_000, "is larger than 64 KB", id="large"),
    ],
)
def test_anything_else_is_refused_and_not_shown(content, reason):
    with pytest.raises(ValueError, match=f"^{reason}") as raised:
        parse(content.encode())
    assert "0000" not in str(raised.value)
    assert STORED[12:24] not in str(raised.value)
