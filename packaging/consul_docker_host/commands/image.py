"""The tasks that build disk images and other files for a machine's first boot."""

import json as _json
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from consul_docker_host.commands.build import build_into, read_settings, say_difference
from consul_docker_host.commands.options import repeated
from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.report import reporting, say, warn
from consul_docker_host.core.workspace import Workspace, fresh_folder, only_one, write_text
from consul_docker_host.settings.sources import NOTHING_GIVEN, Given, Source
lazy from consul_docker_host import image
lazy from consul_docker_host.consul_release.download import download_release, version_of
lazy from consul_docker_host.consul_release.index import release_of
lazy from consul_docker_host.consul_release.release import package_of, package_of_archive
lazy from consul_docker_host.core.workspace import move_file
lazy from consul_docker_host.image import ami, containers, provision
lazy from consul_docker_host.image.declared import naming_settings, overridden
lazy from consul_docker_host.image.manifest import differences, read_manifest
lazy from consul_docker_host.image.request import (
    Request,
    read_request,
    refuse_other_consul,
    with_compose,
    with_packages,
)
lazy from consul_docker_host.image.sudo import for_project_owner
lazy from consul_docker_host.image.trial import plan_trial
lazy from consul_docker_host.package.applications import render_applications
lazy from consul_docker_host.package.guard_advice import print_guard_advice
lazy from consul_docker_host.package.plan import Plan
lazy from consul_docker_host.package.plans import further_dependencies, make_plan
lazy from consul_docker_host.settings.model import Image, Settings
lazy from consul_docker_host.snippets import clouds
lazy from consul_docker_host.snippets.confext import write_confext
lazy from consul_docker_host.snippets.ignition import ignition, requirements

Repeated = Sequence[str] | str | Path | None
# The value of --with that stands for HashiCorp's release.
RELEASE = "consul"


def make_image(  # noqa: PLR0913 - one for each option
    *,
    suite: str = "",
    architecture: str = "",
    base: str = "",
    format: str = "",  # noqa: A002 - the option's name
    with_: str = "",
    preload: str = "",
    size: str = "",
    mirror: str = "",
    bios: bool = False,
    fresh: bool = False,
    proof: bool = True,
    accel: str = "tcg",
    settings: Given = NOTHING_GIVEN,
    out: str = "",
    json: bool = False,
    files: Repeated = None,
    script: Repeated = None,
    cached: bool = False,
    compress: bool = True,
) -> None:
    """Build a disk image into dist/images/, and boot-test it.

    It has the package, Docker and Consul. Flags override the settings' table [image].
    """
    work, of_settings, mistakes = Workspace(), Mistakes(), Mistakes()
    flags: dict[str, object] = {"suite": suite, "base": base, "format": format, "architecture": architecture}
    flags |= {"size": size, "bios": bios, "mirrors": _listed(mirror), "consul": with_, "preload": _listed(preload)}
    flags |= {"files": [name for name in repeated(files) if name], "scripts": _listed(script)}
    declared, sources = Image(), tuple[Source, ...]()
    with of_settings.collected():
        chosen = read_settings(work, settings)
        declared, sources = chosen.image, settings.sources
    options = overridden(work, declared, flags)
    with naming_settings(sources, flags):
        if accel not in ("tcg", "kvm"):
            mistakes.add(f"--accel {accel}: unknown accelerator", hint="use tcg, which works everywhere, or kvm")
        if cached and fresh:
            reason = "--cached: cannot be combined with --fresh, which takes packages from the archive"
            mistakes.add(reason, hint="leave one out")
        with mistakes.collected():
            request, directories = _read_options(work, options)
        mistakes.errors += of_settings.errors
        mistakes.refuse()
        order = _Order(
            request,
            directories,
            options.consul,
            fresh,
            has_boot_test=proof,
            is_emulated=accel == "tcg",
            cached=cached,
            is_compressed=compress,
        )

        def make() -> dict[str, object]:
            made = _make(work, out, order, settings, chosen)
            report = {"version": 1, "settings": settings.summary, "files": [str(path) for path in made]}
            return {**report, "packages_date": _packages_date(made)}

        reporting(make, as_json=json)


class _Order(NamedTuple):
    """The validated options; ``consul`` is the value of --with."""

    request: "Request"  # noqa: UP037 - a NamedTuple evaluates its annotations, which would import the module
    directories: tuple[Path, ...]
    consul: str
    fresh: bool
    has_boot_test: bool
    is_emulated: bool
    cached: bool
    is_compressed: bool


def _packages_date(files: Sequence[Path]) -> str | None:
    """Return the date in the manifest among an image's files."""
    manifests = (_json.loads(path.read_bytes()) for path in files if path.name.endswith(".manifest.json"))
    return next((manifest.get("packages_date") for manifest in manifests), None)


def _read_options(work: Workspace, options: Image) -> tuple[Request, tuple[Path, ...]]:
    """Return the request, and the directories of the user's files."""
    mistakes = Mistakes()
    with mistakes.collected():
        request = read_request(
            work,
            suite=options.suite,
            format_name=options.format,
            size=options.size,
            given="" if options.consul == RELEASE else options.consul,
            preload=options.preload,
            mirror=",".join(options.mirrors),
            is_bios=options.bios,
            base=options.base,
            architecture=options.architecture,
        )
    with mistakes.collected():
        directories = provision.find_directories(options.files)
    with mistakes.collected():
        scripts = provision.find_scripts(options.scripts)
    mistakes.refuse()
    return replace(request, scripts=scripts), directories


def _make(work: Workspace, out: str, order: _Order, settings: Given, chosen: Settings) -> tuple[Path, ...]:
    """Build the package and its image, and return the image's files."""
    request = with_compose(work, order.request) if chosen.applications else order.request
    # What the applications need is known only if their files are valid.
    render_applications(chosen, work)
    needed = containers.find_wanted(work, chosen, request, settings.sources)
    lacks_consul = not order.consul and order.has_boot_test and request.format != "tar"
    wanted = {"has_boot_test": order.has_boot_test, "is_emulated": order.is_emulated}
    with for_project_owner(work.into(out)), image.open_place(work.into(out), request, **wanted) as place:

        def pack(program: Path) -> Path:
            return package_of(work, chosen, program, place.scratch, emulated=place.emulated)

        def release() -> Path:
            return _consul_release(work, chosen, request.architecture, place.scratch)

        asked = replace(request, files=provision.read_files(work, chosen, order.directories))
        asked = replace(asked, consul_version=chosen.consul.version, token_command=chosen.consul.join_token_command)
        asked = replace(asked, trial=plan_trial(work, chosen))
        if chosen.applications:
            archives = containers.gather(needed, place.scratch / "containers", request.architecture)
            asked = replace(asked, preload=(*asked.preload, *archives))
        if order.consul == RELEASE or (lacks_consul and not request.base):
            asked = replace(asked, debs=(release(),))
        elif not order.consul and not request.base:
            warn(f"an image without a boot test gets no Consul by itself; --with {RELEASE} downloads it")
        # The package for the image has a place of its own, because dist/ may have that of other settings.
        own = replace(work, out=work.build / "for-images")
        build_into(own, "deb", settings=settings, chosen=chosen)
        say_difference(work, settings)
        print_guard_advice(chosen, work, {})
        further = further_dependencies(chosen.package)
        filled = with_packages(own, asked, pack, chosen.package.name, further)
        refuse_other_consul(filled)
        # An existing image may also get Consul from its own apt sources, or in a container.
        has_other = chosen.consul.run == "container" or any(each.deb.split()[:1] == ["consul"] for each in further)
        for_base = release if lacks_consul and not has_other else None
        wanted |= {"fresh": order.fresh, "cached": order.cached, "is_compressed": order.is_compressed}
        return image.make_image(work.into(out), filled, place, consul=for_base, **wanted)


def _consul_release(work: Workspace, chosen: Settings, architecture: str, folder: Path) -> Path:
    """Return a deb of HashiCorp's verified release, in the version of the settings."""
    version = chosen.consul.version or version_of(chosen.consul.image if chosen.consul.run == "container" else "")
    archive = download_release(release_of(version), architecture)
    say(f"Consul {archive.version} for {architecture}: signature and checksum verified")
    return package_of_archive(work, chosen, archive, folder)


def _listed(values: Repeated) -> list[str]:
    """Return the values of an option that may be repeated, and whose values are separated by commas."""
    return [part for value in repeated(values) for part in value.split(",") if part]


def _given_file(option: str, path: str, hint: str) -> Path:
    """Return the path that an option has; raise BuildError if the option is not given."""
    if not path:
        raise BuildError(f"{option}: is missing", hint=hint)
    return Path(path)


def compare_images(*, old: str = "", new: str = "") -> None:
    """Show the differences between two images by their manifests."""
    mistakes = Mistakes()
    with mistakes.collected():
        before = read_manifest(_given_file("--old", old, "give the .manifest.json of an image"))
    with mistakes.collected():
        after = read_manifest(_given_file("--new", new, "give the .manifest.json of an image"))
    mistakes.refuse()
    for line in differences(before, after):
        say(line)


def make_ami(
    *,
    image: str = "",
    region: str = "",
    name: str = "",
    dry: bool = False,
    tags: Repeated = None,
    kms_key: str = "",
    share_with: Repeated = None,
    json: bool = False,
) -> None:
    """Upload a raw image through EBS's direct API and register it as an AMI."""
    mistakes = Mistakes()
    with mistakes.collected():
        wanted = ami.read_ami(Path(image) if image else ami.only_raw_image(Workspace()), name)
    with mistakes.collected():
        own_tags = ami.read_tags(_listed(tags))
    with mistakes.collected():
        accounts = ami.read_accounts(_listed(share_with), kms_key=kms_key)
    with mistakes.collected():
        if not dry:
            session = ami.open_session(region)
    mistakes.refuse()
    wanted = replace(wanted, tags={**wanted.tags, **own_tags}, kms_key=kms_key, accounts=accounts)

    def make() -> dict[str, object]:
        if dry:
            for line in ami.plan(wanted):
                say(line)
            return {"version": 1, "id": None, "region": region or None, "name": wanted.name}
        made = ami.make_ami(wanted, session)
        say("to start an instance, add your --key-name, --security-group-ids and --user-data to:")
        say(f"  {ami.launch_command(wanted, made, session.region_name)}")
        say(f"{made}  {wanted.name}")  # scripts read the last line
        return {"version": 1, "id": made, "region": session.region_name, "name": wanted.name}

    reporting(make, as_json=json)


def make_ignition(*, settings: Given = NOTHING_GIVEN, out: str = "") -> None:
    """Experimental: write an Ignition file for your own build of Fedora CoreOS or Flatcar into dist/ignition/."""
    work, plan = _planned(settings, out)
    target = work.dist / "ignition" / f"{plan.name}.ign"
    text = ignition(plan)
    write_text(target, text)
    say(f"{work.shown(target)}: {target.stat().st_size / 1024:.1f} KiB; {clouds.verdict(text)}")
    say("  where it is too large: serve it, and name its address under ignition.config.merge")
    for line in requirements(plan):
        say(line)


def make_confext(*, settings: Given = NOTHING_GIVEN, out: str = "") -> None:
    """Write the configuration as a confext, for hosts with a read-only /etc, into dist/confext/."""
    work, plan = _planned(settings, out)
    with only_one(work), fresh_folder(work) as folder:
        made = write_confext(plan, Path(folder))
        target = work.dist / "confext" / made.name
        target.parent.mkdir(parents=True, exist_ok=True)
        made.chmod(0o644)
        move_file(made, target)
    say(f"{work.shown(target)}: {target.stat().st_size / 1024:.1f} KiB")


def _planned(settings: Given, out: str) -> tuple[Workspace, Plan]:
    work = Workspace().into(out)
    chosen = read_settings(work, settings)
    with only_one(work):
        plan = make_plan(chosen, work)
    return work, plan
