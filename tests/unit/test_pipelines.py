"""The examples for pipelines: each builds, tests and publishes with commands of cdh. Linters have their schemas."""

import http.server
import os
import re
import threading
from string import Template
from urllib.parse import unquote

import pytest
import yaml
from invoke.parser import Parser

from consul_docker_host.api import tasks
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.project.pipelines import EXAMPLE_SOURCE, SERVERS
from consul_docker_host.testbed.consul_binary import consul_folder
from consul_docker_host.testbed.engine import OwnEngine
from consul_docker_host.testbed.images import use_file
from tests.support.documented import pipeline_commands
from tests.support.needs import need
from tests.unit.kit import fake_program, path_with

FOLDER = ROOT / "docs" / "pipelines"
EXAMPLES = [server.example for server in SERVERS.values()]
# https://www.jenkins.io/doc/book/pipeline/syntax/
JENKINS_BLOCKS = {"agent", "always", "environment", "options", "pipeline", "post", "stage", "stages", "steps", "when"}
JENKINS_BLOCKS |= {"anyOf", "expression", "script", "triggers"}
JENKINS_STEPS = {
    "cron",
    "env",
    "triggeredBy",
    "archiveArtifacts",
    "beforeOptions",
    "buildingTag",
    "CDH_SOURCE",
    "DEPLOY_SECRETS",
    "DEPLOY_SSH_KEY",
    "junit",
    "label",
    "lock",
    "REPOSITORY_KEY",
    "REPOSITORY_SSH_KEY",
    "RSYNC_RSH",
    "sh",
    "timeout",
}
# https://plugins.jenkins.io/git/
JENKINS_STEPS |= {"skipDefaultCheckout", "checkout", "branches", "userRemoteConfigs", "extensions"}


def text_of(name):
    return (FOLDER / name).read_text()


def test_init_knows_every_example_and_where_it_names_the_builder():
    assert {path.name for path in FOLDER.iterdir()} == set(EXAMPLES)
    assert [text_of(name).count(EXAMPLE_SOURCE) for name in EXAMPLES] == [1, 1, 1]


def parse(line, variables):
    """Return the tasks of a call of cdh, which the shell has expanded."""
    words = run(["sh", "-c", f"printf '%s\\n' {line}"], env=variables).stdout.splitlines()
    return Parser(contexts=tasks().to_contexts()).parse_argv(words[1:])


@pytest.mark.parametrize("weekly", ["", "yes"])
@pytest.mark.parametrize("name", EXAMPLES)
def test_only_the_weekly_run_has_the_drills(name, weekly):
    (task,) = parse(pipeline_commands(FOLDER / name)[1], {"WEEKLY": weekly})
    assert task.args["drills"].value is bool(weekly)
    is_scheduled = r"WEEKLY: .*'schedule' && 'yes'|schedule ]; then WEEKLY=yes|TimerTrigger'[^']*WEEKLY = 'yes'"
    assert re.search(is_scheduled, text_of(name))


@pytest.mark.parametrize("tag", ["", "v1.4.0"])
@pytest.mark.parametrize("name", EXAMPLES)
def test_the_version_that_is_built_is_the_one_that_is_tested(name, tag):
    variables = dict.fromkeys(("VERSION", "CI_COMMIT_TAG", "TAG_NAME"), tag)
    parsed = [
        parse(line, variables)
        for line in [*pipeline_commands(FOLDER / name)[:2], "cdh" + re.search(" image --[^'\n]*", text_of(name))[0]]
    ]
    versions = [(task.name.partition(".")[0], task.args["version"].value) for (task,) in parsed]
    assert versions == [("build", tag), ("test", tag), ("image", tag)]
    assert parsed[1][0].args["strict"].value
    assert parsed[1][0].args["upgrade-from"].value == "published"
    assert parsed[2][0].args["fresh"].value
    assert parsed[1][0].args["junit"].value == "reports"
    assert "reports/TEST-*.xml" in text_of(name)


def test_github_publishes_only_tags_and_only_that_job_may_write():
    workflow = yaml.safe_load(text_of("github.yml"))
    package, image, publish, repository, deploy = workflow["jobs"].values()
    assert "permissions" not in image | repository | deploy
    assert (publish["if"], publish["needs"]) == ("github.ref_type == 'tag'", "package")
    assert (workflow["permissions"], package.get("permissions")) == ({"contents": "read"}, None)
    assert package["steps"][-1]["with"] == publish["steps"][0]["with"] == {"name": "dist", "path": "dist"}


def test_every_checkout_fetches_submodules_and_the_content_of_git_lfs():
    steps = [step for job in yaml.safe_load(text_of("github.yml"))["jobs"].values() for step in job["steps"]]
    inputs = [step["with"] for step in steps if step.get("uses", "").startswith("actions/checkout@")]
    assert [(each.get("lfs"), each.get("submodules")) for each in inputs] == [(True, "recursive")] * 4
    variables = yaml.safe_load(text_of("gitlab-ci.yml"))["variables"]
    assert variables["GIT_SUBMODULE_STRATEGY"] == "recursive"
    assert "GIT_LFS_SKIP_SMUDGE" not in variables
    before_build = text_of("Jenkinsfile").partition("stage('build')")[0]
    assert "[lfs(), submodule(recursiveSubmodules: true, parentCredentials: true)]" in before_build


def test_a_deploy_is_off_by_default_runs_alone_and_builds_nothing():
    github = yaml.safe_load(text_of("github.yml"))["jobs"]["deploy"]
    gitlab = yaml.safe_load(text_of("gitlab-ci.yml"))["deploy"]
    jenkins = text_of("Jenkinsfile").partition("stage('deploy')")[2].partition("stage('image')")[0]
    assert github["if"].endswith("&& vars.DEPLOY_INVENTORY != ''")
    assert (github["needs"], github["concurrency"]["cancel-in-progress"]) == ("package", False)
    assert gitlab["rules"] == [{"if": "$CI_COMMIT_TAG && $DEPLOY_INVENTORY"}]
    assert (gitlab["dependencies"], gitlab["resource_group"]) == (["package"], "production")
    assert "expression { env.DEPLOY_INVENTORY }" in jenkins
    assert "lock(" in jenkins
    assert [re.findall(r"cdh (\w+)", str(job)) for job in (github, gitlab, jenkins)] == [["deploy"]] * 3


@pytest.fixture
def dist(tmp_path):
    """Give a directory like that of a pre-release's build."""
    (tmp_path / "dist/cloud-init").mkdir(parents=True)
    names = ("a_1.4.0~rc1_all.deb", "cloud-init/package.yaml")
    for name in names:
        (tmp_path / "dist" / name).write_text(name)
    (tmp_path / "dist/SHA256SUMS").write_text(run(["sha256sum", *names], cwd=tmp_path / "dist").stdout)
    (tmp_path / "stored").mkdir()
    return tmp_path / "dist"


def verified(folder):
    return run(["sha256sum", "-c", "SHA256SUMS"], cwd=folder).stdout.replace(": OK", "").split()


def test_the_checksums_verify_the_files_of_a_release_on_github(tmp_path, dist):
    step = yaml.safe_load(text_of("github.yml"))["jobs"]["publish"]["steps"][-1]
    (dist / "install.sh").write_text("PACKAGE_URL=https://a.example/~ann/\nDEB='a_1.4.0~rc1_all.deb'\n")
    gh = """gh() { echo "$5"; shift 5; for file; do cp "$file" "../stored/$(basename "$file" | tr '~' .)"; done; }"""
    done = run(["bash", "-ec", f"{gh}\n{step['run']}"], cwd=dist.parent, env={"GITHUB_REF_NAME": "v1.4.0-rc1"})
    assert verified(tmp_path / "stored") == ["a_1.4.0.rc1_all.deb", "install.sh", "package.yaml"]
    installer = (tmp_path / "stored/install.sh").read_text()
    assert installer == "PACKAGE_URL=https://a.example/~ann/\nDEB='a_1.4.0.rc1_all.deb'\n"
    assert done.stdout == "--prerelease=true\n"


def script_of(name, job):
    """Return the lines of a job that come after its installation of cdh."""
    if name == "github.yml":
        return yaml.safe_load(text_of(name))["jobs"][job]["steps"][-1]["run"]
    if name == "gitlab-ci.yml":
        return "\n".join(yaml.safe_load(text_of(name))[job]["script"])
    stage = text_of(name).partition(f"stage('{job}')")[2]
    return re.search(r"sh '(.*\.venv/bin/cdh .*)'", stage)[1].replace(".venv/bin/", "")


def run_job(folder, name, job, cdh, variables):
    """Run a job's script with a real ssh-agent, and return what the stand-in for cdh prints."""
    need("openssh-client")
    run(["ssh-keygen", "-qt", "ed25519", "-N", "", "-f", "ssh-key"], cwd=folder)
    fake_program(folder / "bin", "cdh", f"ssh-add -l >/dev/null && {{ {cdh}; }} >called")
    key = "ssh-key" if name == "Jenkinsfile" else (folder / "ssh-key").read_text()
    variables |= dict.fromkeys(("DEPLOY_SSH_KEY", "REPOSITORY_SSH_KEY"), key) | {"PATH": path_with(folder / "bin")}
    variables |= dict.fromkeys(("GITHUB_REF_NAME", "CI_COMMIT_TAG", "TAG_NAME"), "v1.4.0")
    run(["bash", "-ec", script_of(name, job)], cwd=folder, env=variables)
    return (folder / "called").read_text() if (folder / "called").exists() else ""


@pytest.mark.parametrize(("version", "called"), [("1.4.0", "deploy\n"), ("1.4.0~rc1", "")])
@pytest.mark.parametrize("name", EXAMPLES)
def test_a_release_candidate_is_not_deployed(tmp_path, name, version, called):
    (tmp_path / "dist").mkdir()
    (tmp_path / f"dist/a_{version}_all.deb").touch()
    assert run_job(tmp_path, name, "deploy", 'echo "$1"', {}) == called


@pytest.mark.parametrize("name", EXAMPLES)
def test_a_tag_is_published_with_the_key_in_a_file_that_does_not_stay(tmp_path, name):
    (tmp_path / "credential").write_text("armour\n")
    (tmp_path / "tmp").mkdir()
    variables = {"REPOSITORY_KEY": "credential" if name == "Jenkinsfile" else "armour", "TMPDIR": str(tmp_path / "tmp")}
    called = run_job(tmp_path, name, "repository", 'cat "$5"; echo "$*"', variables | {"REPOSITORY_SITE": "a:/b"})
    key, arguments = called.splitlines()
    (task,) = parse(f"cdh {arguments}", {})
    assert (key, task.args["version"].value, task.args["site"].value) == ("armour", "v1.4.0", "a:/b")
    assert not [path for path in (tmp_path / "tmp").iterdir() if path.is_file()]


def test_the_checksums_verify_the_artefacts_of_jenkins_which_keep_their_directories(tmp_path, dist):
    (pattern,) = re.findall(r"archiveArtifacts artifacts: '(.*?)'", text_of("Jenkinsfile"))
    archive = f"shopt -s globstar; cp -r --parents {pattern} stored"
    run(["bash", "-ec", archive], cwd=dist.parent)
    assert verified(tmp_path / "stored/dist") == ["a_1.4.0~rc1_all.deb", "cloud-init/package.yaml"]


def test_gitlab_caches_consul_and_the_base_images_but_not_the_engines_data(tmp_path, monkeypatch):
    pipeline = yaml.safe_load(text_of("gitlab-ci.yml"))
    cache = Template(pipeline["variables"]["XDG_CACHE_HOME"]).substitute(CI_PROJECT_DIR=tmp_path)
    monkeypatch.setenv("XDG_CACHE_HOME", cache)
    kept = [tmp_path / path for path in pipeline["package"]["cache"]["paths"]]
    folders = (consul_folder(), use_file("an image"), OwnEngine().data)
    assert [any(map(folder.is_relative_to, kept)) for folder in folders] == [True, True, False]


@pytest.mark.parametrize(("status", "uploads"), [(201, 3), (403, 1)])
def test_gitlab_uploads_every_file_with_its_checksum_and_fails_with_the_first_refusal(tmp_path, dist, status, uploads):
    need("curl")
    received = {}

    class Registry(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_PUT(self):
            received[self.path] = (self.headers["JOB-TOKEN"], self.rfile.read(int(self.headers["Content-Length"])))
            self.send_response(status)
            self.send_header("Content-Length", "0")
            self.end_headers()

    (script,) = yaml.safe_load(text_of("gitlab-ci.yml"))["publish"]["script"]
    token = os.urandom(8).hex()
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Registry) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        variables = {"CI_API_V4_URL": f"http://127.0.0.1:{server.server_port}", "CI_JOB_TOKEN": token}
        variables |= {"CI_PROJECT_ID": "7", "CI_PROJECT_NAME": "hosts", "CI_COMMIT_TAG": "v1.4.0"}
        ended = run(["sh", "-c", script], cwd=dist.parent, env=variables, check=False)
        server.shutdown()
    assert (ended.returncode == 0, len(received)) == (status == 201, uploads)
    for path, (header, data) in received.items():
        folder, _, name = unquote(path).rpartition("/")
        assert (folder, header) == ("/projects/7/packages/generic/hosts/v1.4.0", token)
        (tmp_path / "stored" / name).write_bytes(data)
    if status == 201:
        assert verified(tmp_path / "stored") == ["a_1.4.0~rc1_all.deb", "package.yaml"]


def test_the_jenkinsfile_is_balanced_and_has_known_blocks_and_steps():
    bare = re.sub(r"//.*", "", re.sub(r"'[^'\n]*'", "STRING", text_of("Jenkinsfile")))
    assert "'" not in bare
    assert (bare.count("{"), bare.count("(")) == (bare.count("}"), bare.count(")"))
    blocks = re.findall(r"(\w+)(?:\(STRING\))? *\{", bare)
    assert set(blocks) <= JENKINS_BLOCKS
    assert blocks[0] == "pipeline"
    assert set(re.findall(r"(?:^|\{) *(\w+)\b(?! *(?:\{|\(STRING\) *\{))", bare, re.MULTILINE)) == JENKINS_STEPS
