"""One cloud-config of a snippet, the user's own, and a host's settings."""

from consul_docker_host.snippets.user_data import SETTINGS_FILE, joined
from tests.support.programs.cloud_init import read_yaml

SNIPPET = "#cloud-config\npackage_update: true\nwrite_files: [{path: /ours}]\nruncmd: [start]\n"


def test_the_user_s_entries_follow_ours_and_all_other_keys_are_kept():
    own = {"runcmd": [["docker", "ps"]], "write_files": [{"path": "/a", "content": "ü\n\tb\n"}], "users": ["default"]}
    text = joined(SNIPPET, own, "ROLE=server\n")
    assert text.startswith("#cloud-config\n")
    assert text.isascii()
    settings = {"path": SETTINGS_FILE, "owner": "root:root", "permissions": "0644", "content": "ROLE=server\n"}
    assert read_yaml(text) == {
        "package_update": True,
        "write_files": [{"path": "/ours"}, *own["write_files"], settings],
        "runcmd": ["start", ["docker", "ps"]],
        "users": ["default"],
    }


def test_host_settings_are_appended_to_the_user_s_own_settings_file():
    file = {"path": SETTINGS_FILE, "content": "ROLE=client", "defer": True, "permissions": "0600"}
    *_, own, ours = read_yaml(joined(SNIPPET, {"write_files": [file]}, "ROLE=server\n"))["write_files"]
    assert own == file
    assert ours == file | {"content": "\nROLE=server\n", "append": True}
