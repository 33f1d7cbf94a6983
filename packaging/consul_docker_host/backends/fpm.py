"""fpm: the Ruby program, run as a subprocess on a staging copy of the tree."""

import os
import re
import tempfile
from collections.abc import Iterator
from pathlib import Path

from consul_docker_host.backends.nfpm import BUILD_HOST, script_texts
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.programs import Fpm
from consul_docker_host.core.run import find_program, run
from consul_docker_host.package import changelog, control
from consul_docker_host.package.description import Format
from consul_docker_host.package.plan import Plan, finish_folders

# Complete scripts only: --deb-systemd*, --after-upgrade and --deb-after-purge wrap them in templates that fail on
# abort-upgrade, ignore triggers, enable disabled units again and lose the purge script (fpm #1472).
SCRIPTS: dict[Format, dict[str, str]] = {
    "deb": {
        "preinst": "--before-install",
        "postinst": "--after-install",
        "prerm": "--before-remove",
        "postrm": "--after-remove",
    },
    "rpm": {
        "pre": "--before-install",
        "post": "--after-install",
        "preun": "--before-remove",
        "postun": "--after-remove",
        "posttrans": "--rpm-posttrans",
    },
}
PLAIN = "/tmp"  # noqa: S108 - a directory with a random name is created in it
PLAIN_PATH = re.compile(r"[A-Za-z0-9._/+-]+")
# fpm's own level for xz is 3, which packs a tenth worse than that of dpkg-deb; a higher one packs hardly better.
COMPRESSIONS = {"xz": ("xz", "6"), "gzip": ("gz", "9")}
# Without these defines rpmbuild writes its own clock and host name into the package.
RPM_DEFINES = (
    "use_source_date_epoch_as_buildtime 1",
    "clamp_mtime_to_source_date_epoch 1",
    "source_date_epoch_from_changelog 0",
    "_build_id_links none",
    f"_buildhost {BUILD_HOST}",
    # rpm 6 would write its own format, which neither nfpm nor the deploy knows.
    "_rpmformat 4",
)


def build_with_fpm(fpm: Fpm, plan: Plan, package_format: Format, out: Path) -> None:
    """Write the package to ``out``."""
    _require_tools(plan, package_format)
    # fpm and rpmbuild pass their working directory to shells unquoted.
    usual = tempfile.gettempdir()
    with tempfile.TemporaryDirectory(prefix="fpm-", dir=usual if PLAIN_PATH.fullmatch(usual) else PLAIN) as name:
        folder = Path(name)
        write_root(plan, package_format, folder / "root")
        for file, content in side_files(plan).items():
            (folder / file).write_text(content)
        for script, content in script_texts(plan, package_format).items():
            # rpmbuild expands macros in the scripts that fpm copies into the spec file.
            text = content.replace("%", "%%") if package_format == "rpm" else content
            (folder / script).write_text(text)
        # fpm creates its working directory below TMPDIR and rpmbuild reads ~/.rpmmacros: neither may be the user's.
        environment = {"SOURCE_DATE_EPOCH": str(plan.epoch), "TMPDIR": name, "HOME": name, **fpm.environment}
        # rpmbuild spends half of its time on guessing each file's type with libmagic, for a field that nfpm omits.
        environment["MAGIC"] = str(folder / "types")
        run([str(fpm.program), *fpm_arguments(plan, package_format, folder, out)], cwd=folder, env=environment)


def _require_tools(plan: Plan, package_format: Format) -> None:
    """Raise BuildError if fpm would miss a program; its own messages name no package."""
    for_deb = {"ar": "binutils"} | ({"xz": "xz-utils"} if plan.compression == "xz" else {})
    packages = for_deb if package_format == "deb" else {"rpmbuild": "rpm"}
    if missing := [program for program in packages if not find_program(program)]:
        hint = f"apt-get install {' '.join(packages[program] for program in missing)}, or --backend nfpm"
        raise BuildError(f"{missing[0]} is not installed, and fpm needs it", hint=hint)


def write_root(plan: Plan, package_format: Format, root: Path) -> None:
    """Copy one format's files below ``root``; fpm writes the deb's changelog itself, from the same text."""
    own_changelog = f"usr/share/doc/{plan.name}/changelog.gz" if package_format == "deb" else ""
    for entry in plan.entries_for(package_format):
        if entry.path == own_changelog:
            continue
        path = root / entry.path_in(package_format)
        path.parent.mkdir(parents=True, exist_ok=True)
        if entry.link:
            path.symlink_to(entry.link)
        else:
            (plan.tree / entry.path).copy(path).chmod(entry.mode)
        os.utime(path, (plan.epoch, plan.epoch), follow_symlinks=False)
    finish_folders(root, plan.folders_for(package_format), plan.epoch)


def side_files(plan: Plan) -> dict[str, str]:
    """Return the texts that fpm reads from files, by file name."""
    return {
        "control": control.control_text(plan),
        "types": "0 string \\177ELF ELF\n",
        "changelog.deb": changelog.as_debian(plan.releases, package=plan.name, maintainer=plan.maintainer),
        "changelog.rpm": changelog.as_spec(plan.releases, maintainer=plan.maintainer, revision=plan.revision),
    }


def fpm_arguments(plan: Plan, package_format: Format, folder: Path, out: Path) -> list[str]:
    """Return fpm's arguments for one package; ``folder`` holds the staged root and the side files."""
    arguments = ["--input-type", "dir", "--output-type", package_format, "--chdir", str(folder / "root")]
    arguments += ["--package", str(out), "--name", plan.name, "--version", plan.version]
    # rpmbuild expands macros in the fields that fpm copies into the spec file.
    percent = "%%" if package_format == "rpm" else "%"
    arguments += ["--architecture", plan.architecture, "--maintainer", plan.maintainer.replace("%", percent)]
    arguments += ["--url", plan.homepage.replace("%", percent)]
    arguments += ["--license", plan.license, "--vendor", "", "--category", plan.section]
    arguments += ["--description", control.rpm_description(plan)]
    arguments += [part for entry in plan.entries_for(package_format) if entry.is_conffile_in(package_format)
                  for part in ("--config-files", f"/{entry.path}")]  # fmt: skip
    for name in script_texts(plan, package_format):
        arguments += [SCRIPTS[package_format][name], str(folder / name)]
    arguments += deb_arguments(plan, folder) if package_format == "deb" else list(rpm_arguments(plan, folder))
    return [*arguments, "."]


def deb_arguments(plan: Plan, folder: Path) -> list[str]:
    """Return the arguments that only a deb takes; the complete control file is ours."""
    compression, level = COMPRESSIONS[plan.compression]
    arguments = ["--deb-custom-control", str(folder / "control"), "--deb-changelog", str(folder / "changelog.deb")]
    arguments += ["--deb-compression", compression, "--deb-compression-level", level]
    arguments += ["--deb-no-default-config-files", "--deb-user", "root", "--deb-group", "root"]
    for directive, path in plan.triggers():
        arguments += [f"--deb-{directive}", path]
    return arguments


def rpm_arguments(plan: Plan, folder: Path) -> Iterator[str]:
    """Yield the arguments that only an rpm takes."""
    # md5 digests break hosts in FIPS mode.
    yield from ("--iteration", plan.revision, "--rpm-summary", plan.summary, "--rpm-digest", "sha256")
    yield from ("--rpm-compression-level", COMPRESSIONS[plan.compression][1])
    yield from ("--rpm-os", "linux", "--rpm-compression", plan.compression)
    yield from ("--rpm-changelog", str(folder / "changelog.rpm"))
    for definition in RPM_DEFINES:
        yield from ("--rpm-rpmbuild-define", definition)
    for relation in plan.relations.named("depends", "rpm"):
        yield from ("--depends", relation)
    for field, tag in control.RPM_RELATIONS.items():
        for relation in plan.relations.named(field, "rpm"):
            yield from ("--rpm-tag", f"{tag}: {relation}")
    for path, mode in plan.folders_for("rpm"):
        yield from ("--directories", f"/{path}", "--rpm-attr", f"{mode:o},root,root:/{path}")
