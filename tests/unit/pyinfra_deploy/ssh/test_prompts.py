"""What ssh's prompts are answered with, and how often the operator is asked."""

import pytest

from pyinfra_deploy.ssh import prompts
from pyinfra_deploy.ssh.prompts import Prompts

KEYS = {"ssh_password": "of the hosts", "ssh_key_password": "of the key"}


@pytest.fixture
def asked(monkeypatch):
    """Give the prompts that the operator has seen; each answer is the prompt's number."""
    seen = []
    monkeypatch.setattr(prompts, "_answers", {})
    monkeypatch.setattr(prompts, "from_operator", lambda prompt: seen.append(prompt) or str(len(seen)))
    return seen


def login(host="10.0.0.1", data=None, **options):
    values = {"user": "ops", "hostname": host, "proxyjump": "gate", **options}
    return Prompts(data=data or {}, options={key: [value] for key, value in values.items()})


@pytest.mark.parametrize(
    ("prompt", "answer"),
    [
        ("ops@10.0.0.1's password: ", "of the hosts"),
        ("(ops@10.0.0.1) Password: ", "of the hosts"),
        ("(ops@10.0.0.1) Password for ops@EXAMPLE.ORG: ", "of the hosts"),
        ("Enter passphrase for key '/home/ops/.ssh/id_ed25519': ", "of the key"),
        ("ops@10.0.0.10's password: ", "1"),
        ("(ops@gate) ops@10.0.0.1's password: ", "1"),
        ("(ops@10.0.0.1) Enter passphrase for key '/home/ops/.ssh/id_ed25519': ", "1"),
        ("(ops@10.0.0.1) One-time password: ", "1"),
    ],
)
def test_a_secret_of_the_inventory_answers_only_its_own_prompt(asked, prompt, answer):
    assert login(data=KEYS).answer(prompt) == answer


@pytest.mark.parametrize(
    ("prompt", "answers"),
    [
        ("ops@{}'s password: ", ["1", "1"]),
        ("ops@gate's password: ", ["1", "1"]),
        ("Enter passphrase for key 'key': ", ["1", "1"]),
        ("(ops@gate) Verification code: ", ["1", "2"]),
        ("Enter PIN for 'token': ", ["1", "2"]),
    ],
)
def test_only_passwords_and_passphrases_are_repeated_for_other_hosts(asked, prompt, answers):
    assert [login(host).answer(prompt.format(host)) for host in ("web", "db")] == answers


def test_batch_mode_asks_nothing(asked):
    assert (login(batchmode="yes").answer("ops@10.0.0.1's password: "), asked) == ("", [])


@pytest.mark.parametrize("words", ["is SHA256:ab+/9.", "is: SHA256:ab+/9"])
def test_an_unknown_host_key_is_refused_without_asking(asked, words):
    one = login("web", port="22")
    prompt = (
        f"The authenticity of host 'web (10.0.0.1)' can't be established.\nED25519 key fingerprint {words}\n(yes/no)?"
    )
    assert (one.answer(prompt), asked) == ("no", [])
    assert one.refusals == ["unknown host key of web (10.0.0.1): ED25519 SHA256:ab+/9"]


@pytest.mark.parametrize(
    ("shown", "options", "is_jump_host"),
    [
        ("gate", {"port": "22"}, True),
        ("[web]:2222", {"port": "22"}, True),
        ("[web]:2222", {"port": "2222"}, False),
        ("gold", {"port": "2222", "hostkeyalias": "gold"}, False),
    ],
)
def test_the_unknown_key_of_a_jump_host_is_named_as_that(shown, options, is_jump_host):
    one = login("web", **options)
    one.answer(f"The authenticity of host '{shown} (10.0.0.1)'\nED25519 key fingerprint is SHA256:a\n(yes/no)?")
    assert ("of the jump host" in one.refusals[0]) is is_jump_host
