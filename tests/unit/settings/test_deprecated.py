"""Settings of earlier versions keep their meaning, or say that they have none."""

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.load import project_settings
from consul_docker_host.settings.sources import Given, parse_toml


def load(text, *pairs):
    return project_settings(Workspace(), parse_toml("my.toml", text.encode()), *Given(pairs=pairs).sources)


@pytest.mark.parametrize(("old", "new"), [("containers", "open"), ("host", "read")])
def test_write_access_sets_access_and_the_last_source_wins(capsys, old, new):
    text = f'[consul]\nwrite_access = "{old}"\n'
    warning = f'consul.write_access: is deprecated; use consul.access = "{new}"\n'
    assert load(text).consul.access == new
    assert capsys.readouterr() == ("", f"warning: my.toml:2: {warning}")
    assert load('consul.access = "dns"', f"consul.write_access={old}").consul.access == new
    assert capsys.readouterr() == ("", f"warning: --set: {warning}")
    assert load(text, "consul.access=dns").consul.access == "dns"


@pytest.mark.parametrize(
    ("rest", "reason"), [('"all"', "is neither"), ("[1]", "is neither"), ('"host"\naccess = "open"', "contradicts")]
)
def test_a_wrong_write_access_is_refused(rest, reason):
    with pytest.raises(BuildError, match=rf"my\.toml:2: consul\.write_access: .* {reason}"):
        load(f"[consul]\nwrite_access = {rest}\n")


def test_only_changed_keys_without_effect_cause_a_warning(capsys):
    text = '[registrator]\nresync = 30\nderegister = "on-success"\ninternal = true\n'
    load(text)
    (line,) = capsys.readouterr().err.splitlines()
    assert line.startswith("warning: my.toml:3: registrator.deregister: has no effect")
    load(text, "registrator.engine=image")
    assert not capsys.readouterr().err


def test_an_empty_selection_still_selects_no_application(capsys):
    shop = '[[applications]]\nname = "shop"\ndirectory = "docs/examples/shop/db"\n'
    assert load(shop).docker.applications == ()
    assert load(f"[docker]\napplications = []\n{shop}").docker.applications == ("none",)
    assert capsys.readouterr().err == (
        'warning: my.toml:2: docker.applications: [] selects no application; write ["none"], or remove the key\n'
    )
