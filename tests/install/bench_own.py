"""How long `cdh test` takes with one application, warm, with its build; `./inv bench.own` runs this file."""

import os
import sys
import time

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.consul_binary import VARIABLE, VERSION
from tests.install.own_kit import CDH_TEST, LAYERS, STORED_BYTES, application, save_image, save_large_image, write
from tests.support.figures import in_turn, tell

SETUP = "with two hosts and one application, on Debian 13 with a warm cache, build included"
MEASURE_STORAGE = f"""
from pathlib import Path

def test_storage(server):
    Path("stored").write_text(server.output({STORED_BYTES!r}))
"""


def seconds_of(project, archive, *options):
    """Run `cdh test` in a new project whose application has this file of images."""
    environment = {**os.environ, "PYTHONPATH": f"{ROOT}/packaging:{ROOT}", VARIABLE: VERSION}
    (project / "shop.tar").hardlink_to(archive)
    write(project, application("shop"))
    begin = time.monotonic()
    done = run([sys.executable, "-c", CDH_TEST, *options], cwd=project, env=environment, timeout=3000)
    taken = time.monotonic() - begin
    assert " passed, 0 failed" in done.stdout
    assert "not tested: test_application" not in done.stdout
    assert done.stdout.count("note: test_drill_") == (4 if options else 0)
    return taken


@pytest.mark.timeout(3600)
def test_the_time_of_cdh_test(tmp_path, tmp_path_factory, rounds, engine):
    tiny = tmp_path / "tiny.tar"
    large = tmp_path / "large.tar"
    save_image(engine, tiny)
    save_large_image(large)

    # This run is not timed: it fills the cache, and measures the storage.
    first = tmp_path_factory.mktemp("project")
    write(first, {"tests/test_storage.py": MEASURE_STORAGE})
    seconds_of(first, large)
    stored = int((first / "stored").read_text())

    def job(*arguments):
        return lambda: seconds_of(tmp_path_factory.mktemp("project"), *arguments)

    taken = in_turn(rounds, "cdh test", {"tiny": job(tiny), "large": job(large), "drills": job(tiny, "--drills")})
    tell(f"`cdh test` {SETUP}", f"{taken['tiny']:.0f} s", "<= 45 s")
    tell(f"`cdh test --drills` {SETUP}", f"{taken['drills']:.0f} s", "<= 300 s")
    size = large.stat().st_size
    images = f"an image of {size / 1e6:.0f} MB in {LAYERS} layers / with one of {tiny.stat().st_size / 1e6:.0f} MB"
    tell(f"time of `cdh test` with {images}", f"{taken['large'] / taken['tiny']:.2f}", "<= 1.5")
    tell("Docker's data on a test host that runs the large image / its size", f"{stored / size:.2f}", "<= 2.5")
