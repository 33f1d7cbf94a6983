"""Let the functions of ``acceptance`` take the calls of 0.2.0, which name no Consul."""

from __future__ import annotations

from typing import Any

from consul_docker_host.compat.calls import widened


def _default_consul(_given: dict[str, Any]) -> Any:
    from consul_docker_host.acceptance.consul import Consul  # noqa: PLC0415
    from consul_docker_host.testbed.consul_binary import VERSION, consul_binary  # noqa: PLC0415

    return Consul(program=consul_binary(), version=VERSION)


def _images(module: Any) -> None:
    module.host_image = widened(module.host_image, supplied={"consul": _default_consul})


def _runner(module: Any) -> None:
    module.run_checks = widened(module.run_checks, supplied={"consul": _default_consul})


ADAPTERS = {"acceptance.images": _images, "acceptance.runner": _runner}
