"""Which failed logins are tried again, and which options the deploy adds to those of the operator."""

import pytest
from pyinfra.api.exceptions import ConnectError

from pyinfra_deploy.ssh import openssh

REFUSED = "ssh: connect to host web port 22: Connection refused"
LATE = "Connection timed out during banner exchange"


@pytest.mark.parametrize(
    ("reason", "retries", "has_waited", "count"),
    [
        (REFUSED, 0, False, 1),
        (REFUSED, 2, False, 3),
        ("ops@web: Permission denied (password).", 2, True, 1),
        (LATE, 0, False, 1),
        (LATE, 0, True, 2),
    ],
)
def test_a_login_is_repeated_only_as_the_inventory_asks_or_after_slow_typing(
    monkeypatch, reason, retries, has_waited, count
):
    attempts = []

    def attempt(argv, prompts):
        attempts.append(argv)
        prompts.has_waited = has_waited
        raise ConnectError(reason)

    monkeypatch.setattr(openssh, "attempt", attempt)
    monkeypatch.setattr(openssh, "decision_of", lambda *_: {})
    data = {"ssh_connect_retries": retries, "ssh_connect_retry_min_delay": 0, "ssh_connect_retry_max_delay": 0}
    with pytest.raises(ConnectError) as error:
        openssh.log_in("web", data)
    assert (str(error.value), len(attempts)) == (reason, count)


@pytest.mark.parametrize(
    ("options", "added"),
    [
        ({"connecttimeout": ["none"]}, ["ConnectTimeout=10"]),
        ({"proxyjump": ["gate"]}, ["ConnectTimeout=15"]),
        ({"connecttimeout": ["60"], "stricthostkeychecking": ["accept-new"]}, []),
    ],
)
def test_the_operators_own_timeout_and_policy_for_host_keys_stay(options, added):
    assert list(openssh.settings_for(options)) == [*openssh.FIXED, *added]
