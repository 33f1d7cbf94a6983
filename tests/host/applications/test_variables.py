"""No message shows a value of the secrets file, and a file that others can read is noticed."""

import pytest

from host_program.applications import compose, project, serving, variables
from host_program.consul.api import Answer
from host_program.system.output import FOREIGN_LIMIT
from host_program.system.process import Done
from tests.host.applications.kit import COPY, ship
from tests.host.applications.test_serving import container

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


PEM = "-----BEGIN KEY-----\nFirstLineOfTheKey\nSecondLineOfTheKey\n-----END KEY-----"


@pytest.mark.parametrize(
    ("path", "text", "logged", "shown"),
    [
        (SECRETS, "STRIPE_SK=made-up-value", "key made-up-value", "key ${STRIPE_SK}"),
        (SECRETS, "A=8letters\nPASSWORD=four", "8letters or four", "${A} or ${PASSWORD}"),
        (SECRETS, "URL=postgres://app:pw17@db/app", "password pw17 refused", "password ${URL} refused"),
        (SECRETS, "URL=postgres://app:p%40ss@db/app", "password p@ss refused", "password ${URL} refused"),
        (SECRETS, "URL=Server=db;Password=pw17;", "password pw17 refused", "password ${URL} refused"),
        (SECRETS, 'A="made\\"up$$value"', 'got made"up$value', "got ${A}"),
        (SECRETS, f'A="{PEM}"', "bad SecondLineOfTheKey", "bad ${A}"),
        (SECRETS, 'A="FirstLineOfTheKey\\nSecondLineOfTheKey"', "bad SecondLineOfTheKey", "bad ${A}"),
        (SECRETS, "A=made-up\nB=made-up-longer\nPIN=made-up", "made-up-longer", "${B}"),
        (
            SECRETS,
            "",
            "dial redis://:other-pw@cache and amqp://u:a@b@mq",
            "dial redis://:***@cache and amqp://u:***@mq",
        ),
        (SECRETS, "MODE=fast\nPIN=123", "mode fast at http://db:123/a@b", "mode fast at http://db:123/a@b"),
        (f"{project.SECRETS[1:]}/db.env", "A=made-up-value", "got made-up-value", "got ${A}"),
        ("etc/shop/watched", "A=made-up-value", "got made-up-value", "got ${A}"),
        ("etc/shop/watched", "made-up-value\n", "got made-up-value", "got ${/etc/shop/watched}"),
        ("etc/shop/watched", '{"key": "made-up-value"}', "got made-up-value", "got ${/etc/shop/watched}"),
    ],
)
def test_a_value_that_was_delivered_as_a_secret_is_hidden_whatever_its_name(host, path, text, logged, shown):
    host.write(path, text)
    host.write(f"{COPY}/shop.watched", "/etc/shop/watched\n")
    assert variables.without_values(ship(host, {}), logged, only_secrets=True) == shown


def test_a_secret_is_hidden_before_a_healthcheck_s_output_is_cut(host, monkeypatch):
    host.write(SECRETS, "A=made-up-value")
    health = {"Status": "unhealthy", "Log": [{"Output": "x" * (FOREIGN_LIMIT - 10) + "made-up-value"}]}
    monkeypatch.setattr(serving, "containers", lambda _: [container(Health=health)])
    monkeypatch.setattr(serving.api, "ask", lambda *_: Answer(200, {}))
    (fault,) = serving.faults(ship(host, {}), {"web": project.Service("")})
    assert fault.text.endswith("x${A}")


@pytest.mark.parametrize(
    ("file", "directory", "is_public"), [(0o644, 0o755, True), (0o600, 0o755, False), (0o644, 0o700, False)]
)
def test_a_secrets_file_is_public_if_others_can_reach_and_read_it(host, file, directory, is_public):
    host.write(SECRETS, "A=1\n")
    (host.root / SECRETS).chmod(file)
    (host.root / SECRETS).parent.chmod(directory)
    assert variables.is_public(ship(host, {})) == is_public
