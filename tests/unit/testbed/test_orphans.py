"""A test run removes what a dead run has left, and leaves other jobs on the same Docker alone."""

import json
import sys

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed import engine
from tests.support.needs import need

PRINT = "import json; from consul_docker_host.testbed import engine; print(json.dumps(engine.make_labels()))"


def make_labels_of(*prefix):
    return json.loads(
        run([*prefix, sys.executable, "-c", PRINT], env={"PYTHONPATH": f"{ROOT}/packaging:{ROOT}"}).stdout
    )


def test_only_the_hosts_of_an_ended_process_are_orphans():
    assert (engine.is_orphan(engine.make_labels(), None), engine.is_orphan(make_labels_of(), None)) == (False, True)


def test_the_hosts_of_a_job_in_another_container_stay_for_a_day():
    need("root")
    labels = make_labels_of("unshare", "--pid", "--fork") | {engine.LABEL: "4194305"}
    assert not engine.is_orphan(labels, None)
    assert engine.is_orphan(labels | {engine.CREATED: str(int(labels[engine.CREATED]) - 25 * 3600)}, None)
