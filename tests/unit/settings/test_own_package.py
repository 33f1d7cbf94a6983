"""package.name, package.depends and [overlay]: what is accepted, and how each format gets a dependency."""

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.load import project_settings
from consul_docker_host.settings.own_package import relation


@pytest.mark.parametrize(
    ("written", "deb", "rpm"),
    [
        ("jq", "jq", "jq"),
        ("curl (>= 7.0)", "curl (>= 7.0)", "curl >= 7.0"),
        ("curl>=1:7.0-2", "curl (>= 1:7.0-2)", "curl >= 1:7.0-2"),
        ("curl < 9", "curl (<< 9)", "curl < 9"),
        ("curl (>> 7) | wget == 1", "curl (>> 7) | wget (= 1)", "(curl > 7 or wget = 1)"),
        ({"deb": "libjson-perl", "rpm": "perl(JSON) >= 4"}, "libjson-perl", "perl(JSON) >= 4"),
        ({"rpm": "NetworkManager"}, "", "NetworkManager"),
    ],
)
def test_a_dependency_is_written_in_each_format_s_syntax(written, deb, rpm):
    assert (relation(written, "deb"), relation(written, "rpm")) == (deb, rpm)


@pytest.mark.parametrize(
    ("line", "told"),
    [
        ('package.name = "Acme_Host"', "package.name: 'Acme_Host' is not a package name"),
        ('package.name = "consul"', "package.name: 'consul' is the name of another package"),
        ('package.depends = ["jq, curl"]', "package.depends.1: 'jq, curl' is not a dependency of the deb"),
        ('package.depends = ["jq", "curl (>= 7"]', "package.depends.2: 'curl (>= 7' is not a dependency"),
        ('package.depends = [""]', "package.depends.1: '' is not a dependency"),
        ('package.depends = [{ apt = "jq" }]', "package.depends.1: may have only the keys deb and rpm"),
        ("package.depends = [7]", "package.depends.1: 7 is neither a string"),
        ('overlay.directory = "none"', "none does not exist; create the directory"),
        ('overlay.modes = { "/etc/a.conf" = "0640" }', "overlay.modes: is set without overlay.directory"),
        ('overlay.modes = { "/etc/a.conf" = 640 }', "640 is not a string; write the mode in quotes"),
        ('overlay.modes = { "/etc/a.conf" = "4755" }', "'4755' is not a mode"),
    ],
)
def test_a_wrong_value_is_refused_with_its_line(tmp_path, line, told):
    (tmp_path / "cdh.toml").write_text(f"\n{line}\n")
    with pytest.raises(BuildError, match=r"cdh\.toml:2: ") as caught:
        project_settings(Workspace(own=tmp_path), tmp_path / "cdh.toml")
    assert told in caught.value.message
