"""Stand-ins for the actions that workflows use. Each takes the inputs that it knows, so any other fails the test."""

from consul_docker_host.core.workspace import cache_path
from consul_docker_host.testbed.consul_binary import consul_binary
from consul_docker_host.testbed.golang import actionlint_program
from consul_docker_host.testbed.images import put_file
from tests.support.pipelines.services import CONSUL
from tests.support.pipelines.toolchains import GO, install_python

# An artefact keeps neither owners nor modes.
COPY = "cp --recursive --no-preserve=mode"


def checkout(workflow, runner, *, persist_credentials, fetch_depth=1, path=".", lfs=False, submodules=False):
    """Clone the repository; the rehearsed ones have neither submodules nor files in Git LFS."""
    runner.check_out(workflow.origin, workflow.ref, depth=fetch_depth, path=path)


def cache(workflow, runner, *, path, key, restore_keys):
    """Restore actionlint and Consul alone, without which a set-up takes minutes more."""
    for program in (actionlint_program(), consul_binary(CONSUL)):
        target = path / program.relative_to(cache_path())
        runner.step(f"mkdir -p {target.parent}")
        put_file(runner.host.container, str(target), program, mode=0o755)


def setup_python(workflow, runner, *, python_version):
    install_python(runner, python_version)


def setup_go(workflow, runner, *, go_version, cache):
    """Put this machine's Go on the PATH of the later steps."""
    runner.add_to_path(f"{GO}/bin")
    assert f" go{go_version}." in runner.step("go version"), f"the rehearsal has no Go {go_version}"


def upload_artifact(workflow, runner, *, name, path, if_no_files_found="warn", retention_days=0):
    """Store a directory's content or the files of a pattern. GitHub's warning that there are none is a failure here."""
    is_optional = if_no_files_found == "ignore" or runner.is_cut
    runner.step(f"""if [ -d '{path}' ]; then set -- {path}/*; else set -- {path}; fi
ls -d "$@" || exit {0 if is_optional else 1}
mkdir -p {workflow.artefacts}/{name}
{COPY} "$@" {workflow.artefacts}/{name}""")


def download_artifact(workflow, runner, *, name="", pattern="", path=".", merge_multiple=False):
    """Fetch an artefact by its name, which must exist, or any number of them by a pattern."""
    found = [name] if name else [each.name for each in workflow.stored.glob(pattern)]
    for each in found:
        target = path if merge_multiple or len(found) == 1 else f"{path}/{each}"
        runner.step(f"mkdir -p {target} && {COPY} {workflow.artefacts}/{each}/. {target}")


def upload_pages_artifact(workflow, runner, *, path):
    upload_artifact(workflow, runner, name="github-pages", path=path)


def deploy_pages(workflow, runner):
    workflow.serve_pages(workflow.stored / "github-pages")


def attest_build_provenance(workflow, runner, *, subject_path):
    runner.step(f"ls {subject_path}")


ACTIONS = {
    "actions/attest-build-provenance": attest_build_provenance,
    "actions/cache": cache,
    "actions/checkout": checkout,
    "actions/deploy-pages": deploy_pages,
    "actions/download-artifact": download_artifact,
    "actions/setup-go": setup_go,
    "actions/setup-python": setup_python,
    "actions/upload-artifact": upload_artifact,
    "actions/upload-pages-artifact": upload_pages_artifact,
}
