"""The pipeline of a new project: for its server, with the builder that the user installed."""

import json

import pytest
import yaml

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.project.pipelines import SERVERS, choose, source_of, text_of

GIT = {"vcs_info": {"vcs": "git", "commit_id": "1a2b"}}


@pytest.mark.parametrize(
    ("record", "source"),
    [
        ({"url": "https://git.example.com/cdh.git", **GIT}, "git+https://git.example.com/cdh.git@1a2b"),
        ({"url": "https://name:word@git.example.com:8443/cdh", **GIT}, "git+https://git.example.com:8443/cdh@1a2b"),
        ({"url": "ssh://git@git.example.com/cdh.git", **GIT}, "git+ssh://git@git.example.com/cdh.git@1a2b"),
        ({"url": "https://files.example.com/cdh.whl?signature=1"}, "https://files.example.com/cdh.whl"),
        ({"url": "file:///src/cdh", **GIT}, ""),
        ({"url": "https://git.example.com/it's", **GIT}, ""),
        ({}, ""),
    ],
)
def test_the_source_is_one_that_others_reach_and_has_no_credentials(record, source):
    assert source_of(json.dumps(record)) == source


def test_the_pipeline_installs_that_source():
    source = "git+https://git.example.com/cdh.git@1a2b"
    assert yaml.safe_load(text_of(SERVERS["github"], Workspace(), source=source))["env"] == {"CDH_SOURCE": source}


@pytest.mark.needs("git")
def test_the_server_follows_the_option_then_the_files_then_the_remote(tmp_path):
    run(["git", "init", "--quiet"], cwd=tmp_path)
    assert choose(tmp_path, "") is SERVERS["github"]
    run(["git", "remote", "add", "origin", "git@gitlab.example.com:hosts.git"], cwd=tmp_path)
    assert choose(tmp_path, "") is SERVERS["gitlab"]
    (tmp_path / "Jenkinsfile").touch()
    assert choose(tmp_path, "") is SERVERS["jenkins"]
    assert choose(tmp_path, "GitHub") is SERVERS["github"]
