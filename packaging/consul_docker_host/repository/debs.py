"""Read a deb's entry for apt's indices from the file itself (deb(5)), on any system."""

import re
from pathlib import Path

from debian.arfile import ArError
from debian.deb822 import Deb822
from debian.debfile import DebFile

from consul_docker_host.core.content import measure
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.invocation import command
from consul_docker_host.repository.catalogue import Item, find_name_fault

# apt takes these fields of an entry to fetch and verify the file.
OF_THE_INDEX = ("Filename", "Size", "SHA256", "SHA512", "SHA1", "MD5sum")
CONTROL_CHARACTER = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f]")


def read_deb(file: Path, path: str) -> Item:
    """Return the item of a deb; raise BuildError for any other file."""
    size, digest = measure(file)
    control = control_text(file)
    fields = Deb822(control)
    missing = [name for name in ("Package", "Version", "Architecture") if name not in fields]
    if missing:
        raise BuildError(f"{file}: its control file has no {' and no '.join(missing)}")
    fault = find_fault(control, fields)
    if fault:
        raise BuildError(f"{file}: its control file {fault}", hint="do not publish it before you know who made it")
    # Description is usually the last field, so the fields that apt needs to fetch the file follow it.
    stanza = f"{control.strip()}\nFilename: {path}\nSize: {size}\nSHA256: {digest}\n"
    return Item(
        name=fields["Package"],
        version=fields["Version"],
        architecture=fields["Architecture"],
        path=path,
        size=size,
        sha256=digest,
        unsigned=digest,
        texts=(stanza,),
    )


def find_fault(control: str, fields: Deb822) -> str:
    """Return why apt could read an index with this control file in another way than we do; empty if it cannot."""
    if re.search(r"\n[ \t]*\n", control.strip()):
        return "has more than one paragraph"
    if CONTROL_CHARACTER.search(control):
        return "has a control character"
    names = [name.lower() for name in re.findall(r"(?m)^([^\s:]+):", control)]
    if twice := [name for name in names if names.count(name) > 1]:
        return f"has {twice[0]} twice"
    own = [name for name in OF_THE_INDEX if name in fields]
    if own:
        return f"has {' and '.join(own)}, which the index adds"
    return find_name_fault(fields["Package"], fields["Version"], fields["Architecture"])


def control_text(file: Path) -> str:
    """Return the text of a deb's control file."""
    try:
        with DebFile(filename=str(file)) as deb:
            try:
                return str(deb.control.get_content("control", encoding="utf-8"))
            # Each part of an archive raises errors of its own: ar, tar, five compressions, the text.
            except Exception as error:
                hint = "it is damaged, or uses an unsupported compression: build it with xz or gzip"
                raise BuildError(f"{file}: its control file cannot be read: {error}", hint=hint) from error
    except (ArError, OSError, ValueError) as error:
        raise BuildError(
            f"{file}: is not a deb", hint=f"{command()} build makes one; move other files out of dist/"
        ) from error
