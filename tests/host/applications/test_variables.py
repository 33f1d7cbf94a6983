"""No message shows a value of the secrets file, and a file that others can read is noticed."""

from __future__ import annotations

import pytest

from host_program.applications import compose, project, serving, variables
from host_program.system.process import Done
from tests.host.applications.kit import ship

SECRETS = f"{project.SECRETS[1:]}/shop.env"


def refusal(host, monkeypatch, error):
    application = ship(host, {"compose.yaml": "image: ${IMAGE}"})
    monkeypatch.setattr(compose, "run", lambda *argv, **_: Done(int("config" in argv), "", error))
    with pytest.raises(compose.StartError) as caught:
        compose.read_config(application, str(host.root))
    return str(caught.value)


@pytest.mark.parametrize(
    ("error", "expected"),
    [
        ('The \\"Tail7\\" variable is not set', "shop.env:2: the value has a $"),
        ('The \\"Tail8\\" variable is not set', "a value in an env_file has a $"),
        ('The \\"Tail7\\" variable is not set\nThe \\"IMAGE\\" variable is not set', "the variable IMAGE has no value"),
        ("invalid containerPort: Tail9", "invalid containerPort: ${PORT}"),
        ("failed to read /p/.env: line 3: unexpected character in Tail", "shop.env: line 2 is not NAME=VALUE"),
    ],
)
def test_a_refusal_of_compose_has_no_part_of_a_value(host, monkeypatch, error, expected):
    host.write(SECRETS, "PORT=Tail9\nPASSWORD=x$Tail7\n")
    host.write(f"{project.SHIPPED[1:]}/shop.variables", 'TAG="1"\n')
    message = refusal(host, monkeypatch, error)
    assert (expected in message, "Tail" in message) == (True, False)


def test_a_password_in_a_log_is_hidden(host, monkeypatch):
    host.write(SECRETS, "DB_PASSWORD='hunter2'\nDB_NAME=orders\n")
    monkeypatch.setattr(serving, "run", lambda *_: Done(0, "TIME cannot open shop:hunter2@db/orders\n", ""))
    text = serving.explained(ship(host, {}), serving.Fault("has stopped", "web"))
    assert text == "has stopped; its log: cannot open shop:${DB_PASSWORD}@db/orders"


@pytest.mark.parametrize(
    ("file", "directory", "is_public"), [(0o644, 0o755, True), (0o600, 0o755, False), (0o644, 0o700, False)]
)
def test_a_secrets_file_is_public_if_others_can_reach_and_read_it(host, file, directory, is_public):
    host.write(SECRETS, "A=1\n")
    (host.root / SECRETS).chmod(file)
    (host.root / SECRETS).parent.chmod(directory)
    assert variables.is_public(ship(host, {})) == is_public
