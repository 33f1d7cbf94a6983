"""Let the functions of ``image`` take the calls of 0.2.0 and before."""

from __future__ import annotations

import functools
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from consul_docker_host.compat.calls import widened

_PROOF = {"has_proof": "has_boot_test"}


def _image(module: Any) -> None:
    today = module.make_image

    @functools.wraps(today)
    def make_image(work: Any, request: Any, place: Any, **options: Any) -> Any:
        if place is not None:
            return today(work, request, place, **options)
        # 7ecead3 opens the place itself, and returns only the image.
        boot_test = {name: options[name] for name in ("has_boot_test", "is_emulated")}
        with module.open_place(work, request, **boot_test) as opened:
            return today(work, request, opened, **options)[0]

    module.make_image = widened(make_image, renamed=_PROOF, supplied={"place": lambda _: None})
    module.open_place = widened(module.open_place, renamed=_PROOF)


def _machine(module: Any) -> None:
    module.check_machine = widened(module.check_machine, renamed=_PROOF)
    module.refuse_missing_tools = widened(module.refuse_missing_tools, renamed=_PROOF)


def _ami(module: Any) -> None:
    today = module.make_ami

    @functools.wraps(today)
    def make_ami(ami: Any, session: Any, **options: Any) -> Any:
        return today(ami, module.open_session(session) if isinstance(session, str) else session, **options)

    module.make_ami = widened(make_ami, renamed={"region": "session"})


def _disk(module: Any) -> None:
    today = module.place_boot_files

    def for_this_machine(work: Any, tree: Path, layout: Any) -> Any:
        from consul_docker_host.core.architectures import own_architecture  # noqa: PLC0415

        return today(work, SimpleNamespace(architecture=own_architecture()), tree, layout)

    def place_boot_files(*arguments: Any, **keywords: Any) -> Any:
        """Write the boot files by ``work, request, tree, layout``; 7ecead3 has no request."""
        return (for_this_machine if len(arguments) + len(keywords) == 3 else today)(*arguments, **keywords)

    module.place_boot_files = place_boot_files
    module.convert = widened(module.convert, renamed={"kind": "image_format"})


def _manifest(module: Any) -> None:
    def purl(name: str, version: str, architecture: str) -> str:
        """Return the package URL (purl) of a Debian package."""
        from packageurl import PackageURL  # noqa: PLC0415 - only the extra "image" has it

        return PackageURL("deb", "debian", name, version, {"arch": architecture}).to_string()

    module.purl = purl


def _proof(module: Any) -> None:
    def total(_given: dict[str, Any]) -> int:
        script = module.Workspace().packaging / "images" / "boot-test.sh"
        return len(module.CHECK.findall(script.read_text(encoding="utf-8")))

    module.boot_to_end = widened(module.boot_to_end, supplied={"total": total})


def _request(module: Any) -> None:
    today = widened(module.read_request, renamed={"kind": "format_name"}, ignored=("pack",))

    @functools.wraps(today)
    def read_request(work: Any, **options: Any) -> Any:
        request = today(work, **options)
        if "kind" not in options:
            return request
        # A request of 7ecead3 has all its packages already.
        return replace(request, debs=(*module.given_debs(options["given"], options.get("pack")), module.own_deb(work)))

    module.read_request = read_request


ADAPTERS = {
    "image": _image,
    "image.ami": _ami,
    "image.disk": _disk,
    "image.machine": _machine,
    "image.manifest": _manifest,
    "image.proof": _proof,
    "image.request": _request,
}
