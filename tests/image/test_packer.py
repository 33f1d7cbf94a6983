"""Packer's templates. The builders are plugins that only `packer init` can fetch, as the workflow for images does."""

import re
import shutil

import hcl2
import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from tests.support.documented import block_with
from tests.support.programs.conda import PACKER

FOLDER = ROOT / "packaging" / "images" / "packer"
# Each is in the builder's *.hcl2spec.go, in the oldest version that plugins.pkr.hcl allows and in the one named here.
OPTIONS = {
    "amazon-ebs": (  # 1.8.2
        "ami_description ami_name ena_support imds_support instance_type region ssh_username"
        " metadata_options http_endpoint http_put_response_hop_limit http_tokens"
        " source_ami_filter filters most_recent owners"
    ),
    "azure-arm": (  # 2.6.3
        "image_offer image_publisher image_sku location managed_image_name managed_image_resource_group_name"
        " os_type use_azure_cli_auth vm_size"
    ),
    "googlecompute": (  # 1.2.7
        "image_description image_family image_name machine_type project_id source_image_family ssh_username zone"
    ),
    "qemu": (  # 1.1.4
        "cd_content cd_label disk_image disk_size format headless iso_checksum iso_url memory output_directory"
        " shutdown_command ssh_password ssh_timeout ssh_username vm_name"
    ),
}


def options(block):
    """Yield the names in a block and in the blocks in it."""
    for name, value in block.items():
        if not name.startswith("__"):
            yield name
            if isinstance(value, list) and isinstance(value[0], dict):
                yield from options(value[0])


@pytest.mark.parametrize("builder", OPTIONS)
def test_a_source_has_only_options_of_its_builder(builder):
    (source,) = hcl2.loads((FOLDER / f"{builder}.pkr.hcl").read_text())["source"]
    assert set(options(source[f'"{builder}"']['"debian"'])) == set(OPTIONS[builder].split())


def test_the_guide_selects_a_source_by_its_name():
    """A pattern such as *.qemu.* matches only in a build that has a name."""
    block = block_with(ROOT / "docs" / "examples" / "other-images.md", "packer build")
    (name,) = re.findall(r"-only=(\S+)", block)
    assert f'"source.{name}",' in (FOLDER / "build.pkr.hcl").read_text()


@pytest.fixture
def packer(tmp_path):
    """Give a function that runs Packer in a project with a package of its own name."""
    (tmp_path / "dist").mkdir()
    for name in ("dist/acme.host_1.0.0~RC1+2_all.deb", "dist/install.sh", "consul.deb"):
        (tmp_path / name).touch()
    environment = {"CHECKPOINT_DISABLE": "1", "HOME": str(tmp_path)}
    return lambda *words, **more: run([str(PACKER.path()), *words], cwd=tmp_path, env=environment, **more)


@pytest.mark.needs("micromamba")
def test_packer_validates_variables_and_provisioners(packer, tmp_path):
    packer("fmt", "-check", "-diff", str(FOLDER))
    packer("validate", "-syntax-only", str(FOLDER))
    # Packer's own builder `null` takes the place of the plugins.
    copy = tmp_path / "images" / "packer"
    shutil.copytree(FOLDER, copy, ignore=shutil.ignore_patterns("plugins.*", *(f"{name}.*" for name in OPTIONS)))
    shutil.copy(FOLDER.parent / "seal.sh", copy.parent)
    shutil.copytree(FOLDER.parent / "every", copy.parent / "every")
    build = re.sub(r'"source\.([\w-]+)\.debian"', r'"source.null.\1"', (copy / "build.pkr.hcl").read_text())
    sources = "".join(f'source "null" "{name}" {{ communicator = "none" }}\n' for name in OPTIONS)
    (copy / "build.pkr.hcl").write_text(build + sources)
    package = "-var=package=dist/acme.host_1.0.0~RC1+2_all.deb"
    packer("validate", "-only=null.qemu", package, str(copy))
    packer("validate", package, "-var=consul=consul.deb", str(copy))
    assert packer("validate", package, "-var=consul=missing.deb", str(copy), check=False).returncode == 1
    assert packer("console", package, str(copy), stdin="local.name").stdout.strip() == "acme-host-1-0-0-rc1-2"
