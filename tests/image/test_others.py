"""The tree for those who bring an image's maker of their own: Ignition, confext, Packer, Terraform, mkosi."""

import base64
import configparser
import gzip
import json
import re
from pathlib import Path
from typing import Any

import pytest

from consul_docker_host.core.locks import Lock
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace, cache_folder, content_key, replacing
from consul_docker_host.package.plan import Plan
from consul_docker_host.package.plans import make_plan
from consul_docker_host.settings.load import project_settings
from consul_docker_host.snippets.confext import write_confext
from consul_docker_host.snippets.ignition import ignition
from consul_docker_host.testbed.golang import build_program
from tests.unit.kit import copy_checkout, inv

PROGRAMS = ROOT / "tests" / "support" / "programs"
IGNITION = PROGRAMS / "ignition-source"
IMAGES = ROOT / "packaging" / "images"


@pytest.fixture(scope="module")
def plan(tmp_path_factory: pytest.TempPathFactory) -> Plan:
    """Give the plan of the packages."""
    work = copy_checkout(tmp_path_factory.mktemp("plan") / "checkout")
    return make_plan(project_settings(work), work)


def program_of(source: Path, package: str) -> Path:
    """Return a program built from its pinned source on the first call."""
    key = content_key([path.read_bytes() for path in sorted(source.iterdir())])[:12]
    program = cache_folder(source.name, key) / source.name.removesuffix("-source")
    with Lock(program.parent / "lock"):
        if not program.exists():
            with replacing(program, mode=0o755) as beside:
                build_program(source, package, beside)
    return program


@pytest.fixture(scope="module")
def validator() -> Path:
    """Give Ignition's own judge."""
    return program_of(IGNITION, ".")


def test_ignition_itself_accepts_the_configuration_and_refuses_a_broken_one(plan: Plan, validator: Path) -> None:
    text = ignition(plan)
    done = run([str(validator)], stdin=text, check=False)
    assert (done.returncode, done.output.strip()) == (0, "")
    broken = text.replace('"path": "/etc/', '"path": "etc/', 1)
    assert run([str(validator)], stdin=broken, check=False).returncode == 1


def test_ignition_writes_the_tree_and_nothing_below_usr(plan: Plan) -> None:
    config = json.loads(ignition(plan))
    files = {each["path"]: each for each in config["storage"]["files"]}
    assert [path for path in files if path.startswith("/usr/")] == []
    for entry in plan.entries:
        if entry.path.startswith("usr/share/"):
            continue
        named = [path for path in files if path.endswith(f"/{Path(entry.path).name}")]
        (place,) = [path for path in named if holds(files[path], plan, entry.path)]
        assert files[place]["mode"] == entry.mode
    enabled = {unit["name"] for unit in config["systemd"]["units"] if unit.get("enabled")}
    assert enabled == {"systemd-sysext.service", "consul-docker-host.target"}


def holds(one: dict[str, Any], plan: Plan, path: str) -> bool:
    packed = one["contents"]["source"].partition("base64,")[2]
    return gzip.decompress(base64.b64decode(packed)) == (plan.tree / path).read_bytes()


def test_a_confext_is_the_tree_s_etc_and_the_same_again(plan: Plan, tmp_path: Path) -> None:
    images = []
    for name in ("one", "two"):
        (tmp_path / name).mkdir()
        images.append(write_confext(plan, tmp_path / name))
    assert images[0].read_bytes() == images[1].read_bytes()
    run(["unsquashfs", "-quiet", "-dest", str(tmp_path / "root"), str(images[0])])
    found = {str(path.relative_to(tmp_path / "root")) for path in (tmp_path / "root").rglob("*") if path.is_file()}
    wanted = {entry.path for entry in plan.entries if entry.path.startswith("etc/")}
    assert found == wanted | {f"etc/extension-release.d/extension-release.{plan.name}"}


def test_no_template_names_a_secret() -> None:
    for path in (*IMAGES.rglob("*.hcl"), *IMAGES.rglob("*.tf")):
        text = path.read_text().lower()
        assert not re.findall(r"secret_key|access_key|client_secret|(?<!by_)token =", text), path


@pytest.mark.parametrize("template", ["packer/amazon-ebs.pkr.hcl", "terraform/main.tf"])
def test_no_template_gives_containers_the_credentials_of_their_machine(template: str) -> None:
    """They are one hop further away than the machine itself."""
    text = (IMAGES / template).read_text()
    assert re.findall(r"http_put_response_hop_limit\s*=\s*(\d+)", text) == ["1"]


def test_mkosi_takes_the_packages_and_the_image_s_own_files() -> None:
    config = configparser.ConfigParser(strict=True, allow_no_value=True)
    config.read_string((IMAGES / "mkosi" / "mkosi.conf").read_text())
    packages = config["Content"]["Packages"].split()
    assert {"consul-docker-host", "consul", "docker.io", "docker-cli", "cloud-init"} <= set(packages)
    trees = [
        (IMAGES / "mkosi" / each.partition(":")[0]).resolve() for each in config["Content"]["ExtraTrees"].split(",")
    ]
    assert trees == [IMAGES / "tree", IMAGES / "every/etc/apt"]


def test_the_tasks_write_what_they_say(tmp_path: Path) -> None:
    work = copy_checkout(tmp_path / "checkout")
    paths = {"image.ignition": "ignition/consul-docker-host.ign", "image.confext": "confext/consul-docker-host.raw"}
    for task, path in paths.items():
        done = inv(work, task)
        assert done.returncode == 0, done.output
        assert path in done.stdout
        assert (Workspace(root=work.root).dist / path).stat().st_size > 0
