"""Read the files that settings name, so that a missing one is reported together with all other mistakes."""

import os
from collections.abc import Iterator
from pathlib import Path

from consul_docker_host.core.incomplete import path_fault
from consul_docker_host.settings.model import Fault, Settings
lazy from host_program.applications import compose_files, data_files

ARMOUR = "-----BEGIN PGP PUBLIC KEY BLOCK-----"


def missing_files(settings: Settings, root: Path) -> Iterator[Fault]:
    """Yield the faults of the files that settings name; paths are relative to the project."""
    try:
        archive_key(root, settings.repository.key_file)
    except ValueError as error:
        yield Fault("repository.key_file", str(error))
    directory = settings.overlay.directory
    if directory and not (root / directory).is_dir():
        reason = "is not a directory" if (root / directory).exists() else "does not exist"
        fault = path_fault(root / directory) or f'{reason}; create the directory, or write "" for none'
        yield Fault("overlay.directory", f"{root / directory} {fault}")
    if settings.overlay.modes and not directory:
        reason = "is set without overlay.directory; name the directory of these files"
        yield Fault("overlay.modes", reason, ("overlay.directory",))
    for index, application in enumerate(settings.applications):
        key, path = f"applications.{index}", root / application.directory
        if not path.is_dir() and (fault := path_fault(path)):
            yield Fault(f"{key}.directory", f"{path} {fault}")
        elif not application.directory or not path.is_dir():
            reason = f"{path} is not a directory" if application.directory else "is empty"
            yield Fault(f"{key}.directory", f"{reason}; name the directory that has the Compose file")
        yield from _excluded_compose_file(f"{key}.exclude", application.exclude, path)
        yield from _in_overlay(f"{key}.images", application.images, root, directory)
    yield from _in_overlay("image.preload", settings.image.preload, root, directory)


def _excluded_compose_file(key: str, patterns: tuple[str, ...], directory: Path) -> Iterator[Fault]:
    for index, pattern in enumerate(patterns):
        names = compose_files.MAIN
        main = next((name for name in names if os.access(directory / name, os.F_OK)), "")
        if main and data_files.is_excluded(main, [pattern]):
            reason = f"{pattern!r} names the Compose file {main}, which hosts need; write a narrower pattern"
            yield Fault(f"{key}.{index}", reason)


def _in_overlay(key: str, images: tuple[str, ...], root: Path, directory: str) -> Iterator[Fault]:
    for image in images if directory else ():
        if (root / image).resolve().is_relative_to((root / directory).resolve()):
            yield Fault(key, f"{image!r} is in the overlay, so the package would have it; move it out")


def archive_key(root: Path, key_file: str) -> str:
    """Return the archive's public keys as ASCII armour, empty without a file; raise ValueError for an unusable file."""
    if not key_file:
        return ""
    path = root / key_file
    if fault := path_fault(path):
        raise ValueError(f"{path} {fault}")
    try:
        key = path.read_text(encoding="ascii")
    except OSError as error:
        raise ValueError(f"{path}: {error.strerror}; export the public key: gpg --armor --export KEY") from error
    except UnicodeDecodeError:
        raise ValueError(f"{path} is not ASCII; export the public key: gpg --armor --export KEY") from None
    if not key.startswith(ARMOUR):
        raise ValueError(f"{path} is not an ASCII-armoured public key; export it: gpg --armor --export KEY")
    if key.count(ARMOUR) > 1:
        remedy = "apt reads only the first; write one: gpg --armor --export KEY KEY"
        raise ValueError(f"{path} has more than one block of keys; {remedy}")
    return key
