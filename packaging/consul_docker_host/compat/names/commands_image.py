"""The names that ``commands_image`` had in 0.1.0."""

from __future__ import annotations

from typing import Any

from consul_docker_host.commands import image
from consul_docker_host.commands.image import compare_images, make_ami
from consul_docker_host.core.errors import BuildError
from consul_docker_host.maintainers.commands.bench import bench_image
from consul_docker_host.settings.sources import Given

__all__ = ["NO_CONSUL", "bench_image", "compare_images", "make_ami", "make_confext", "make_ignition", "make_image"]

NO_CONSUL = "--with consul=FILE (./inv consul makes one); --no-proof for machines that get theirs later"


def _given(settings: str) -> Given:
    return Given(files=(settings,) if settings else ())


def make_image(*, settings: str = "", **options: Any) -> None:
    """Build a disk image into dist/images/, and boot-test it with the Consul of ``with_`` or of ``base``."""
    has_boot_test = options.get("proof", True) and options.get("format") != "tar"
    if has_boot_test and not (options.get("with_") or options.get("base")):
        raise BuildError("the image would have no Consul, which its boot test needs", hint=NO_CONSUL)
    image.make_image(settings=_given(settings), **options)


def make_ignition(*, settings: str = "") -> None:
    """Write an Ignition configuration into dist/ignition/."""
    image.make_ignition(settings=_given(settings))


def make_confext(*, settings: str = "") -> None:
    """Write the configuration as a confext into dist/confext/."""
    image.make_confext(settings=_given(settings))
