"""Combine the files of a Compose project: the override file, `include` and `extends`.

https://docs.docker.com/reference/compose-file/merge/
"""

import posixpath
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace

from consul_docker_host.compose.document import LARGEST_MIB, Reader, Value
from consul_docker_host.compose.shapes import nearest, without_resets
from consul_docker_host.core.content import Content, read_content
from consul_docker_host.core.errors import BuildError
lazy from host_program.applications import compose_files, data_files

# A later file replaces these lists, and adds to all others.
REPLACED = frozenset({"command", "entrypoint", "test"})
# These keys of an included file do not become the project's.
NOT_INCLUDED = frozenset({"include", "name"})
# On a host this is a link to the application's secrets file.
ENV = ".env"


@dataclass(kw_only=True)
class Project:
    """A project: ``files`` by their paths in the directory, which messages call ``shown``.

    The patterns ``exclude`` name what the directory may have besides.
    `load` fills the other fields. It is not ``is_complete`` if a part is unreadable, or known only on a host.
    ``included_files`` name what `include` and `extends` read, apart from the ``included_env_files``.
    """

    shown: str
    files: Mapping[str, Content]
    exclude: tuple[str, ...] = ()
    top: Value = field(default_factory=Value)
    strings: list[Value] = field(default_factory=list)
    errors: list[BuildError] = field(default_factory=list)
    is_complete: bool = True
    included_env_files: list[Value] = field(default_factory=list)
    included_files: list[Value] = field(default_factory=list)

    @property
    def services(self) -> dict[str, Value]:
        """The services that start without a profile."""
        found = self.top.get("services").keys.items()
        return {name: each for name, each in found if each.kind == "mapping" and not each.get("profiles").items}

    def read(self, name: str, limit: int = -1) -> bytes:
        """Return a file's content, or its first bytes; empty if the project has no such file."""
        return read_content(self.files.get(name, b""), limit)

    def load(self) -> Project:
        """Read the files that Compose finds by itself, and return the project."""
        if names := compose_files.choose(self.files):
            self.top = self._combined(names, "", ())
        else:
            hint = f"Compose reads one of {', '.join(compose_files.MAIN)}"
            self.errors.append(BuildError(f"{self.shown}: has no Compose file", hint=hint))
        return self

    def is_excluded(self, path: str) -> bool:
        """Return whether `exclude` leaves out this path of the directory."""
        return bool(self.exclude and data_files.is_excluded(path, self.exclude))

    def path_of(self, value: Value, *, is_needed: bool = True) -> str:
        """Return the path in the directory that a value names; empty if it is a host's path, or a mistake."""
        if not value.text or value.text.startswith(("/", "~", "git@")) or "$" in value.text or "://" in value.text:
            return ""
        path = value.path
        elsewhere = "or write the absolute path that it has on the hosts"
        if f"{path}/".startswith("../"):
            remedy = f"move it into {self.shown}, {elsewhere}"
            self.errors.append(value.mistake(f"{value.text} is outside {self.shown}, so hosts lack it", remedy))
        elif is_needed and path not in {ENV, "."} and self.is_excluded(path):
            remedy = f"change exclude in [[applications]] so that the package has it, {elsewhere}"
            self.errors.append(value.mistake(f"{value.text} is left out by exclude, but Compose reads it", remedy))
        elif is_needed and path not in {ENV, "."} and not any(f"{n}/".startswith(f"{path}/") for n in self.files):
            remedy = nearest(path, self.files, f"add it, {elsewhere}")
            self.errors.append(value.mistake(f"{value.text} is not among the files of {self.shown}", remedy))
        else:
            return path
        return ""

    def _documents(self, name: str, home: str) -> list[Value]:
        reader = Reader(shown=f"{self.shown}/{name}", home=home, strings=self.strings, errors=self.errors)
        try:
            return reader.read(self.read(name, (LARGEST_MIB << 20) + 1))
        except BuildError as error:
            self.errors.append(error)
            self.is_complete = False
            return []

    def _combined(self, names: Iterable[str], home: str, above: tuple[str, ...]) -> Value:
        """Return these files merged; ``above`` are the files that include them."""
        top = Value()
        for name in names:
            top = top if top.place else Value(place=f"{self.shown}/{name}:1")
            for document in self._documents(name, home):
                services = document.get("services")
                extended = {key: self._extended(key, document, name, ()) for key in services.keys}
                own = {"services": replace(services, keys=extended)} if extended else {}
                for entry in document.get("include").items:
                    top = merged(top, self._included(entry, (*above, name)))
                top = merged(top, replace(document, keys=document.keys | own))
        return without_resets(top)

    def _file_of(self, value: Value) -> str:
        self.included_files.append(value)
        path = self.path_of(value)
        self.is_complete &= path in self.files
        return path if path in self.files else ""

    def _included(self, entry: Value, above: tuple[str, ...]) -> Value:
        names = [name for each in entry.short("path").listed() if (name := self._file_of(each))]
        if set(names) & set(above):
            self.errors.append(entry.mistake(f"{names[0]} includes itself", "remove this entry"))
            return Value()
        if not names:
            return Value()
        home = self.path_of(entry.get("project_directory"), is_needed=False) or posixpath.dirname(names[0])
        if not entry.get("env_file").listed():
            self.included_files.append(Value(place=entry.place, home=home, text=ENV))
        known = len(self.strings)
        included = self._combined(names, home, above)
        for each in entry.get("env_file").listed():
            self.path_of(each)
            self.included_env_files.append(each)
            # That file may have the values of their variables.
            del self.strings[known:]
        return replace(included, keys={key: each for key, each in included.keys.items() if key not in NOT_INCLUDED})

    def _extended(self, name: str, document: Value, file: str, above: tuple[tuple[str, str], ...]) -> Value:
        """Return a service merged into the one that it extends."""
        service = document.get("services").get(name)
        extends, above = service.get("extends"), (*above, (file, name))
        base = extends.short("service").text
        if "$" in base:
            self.is_complete = False
        if not base or "$" in base:
            return service
        if extends.get("file").text:
            file = self._file_of(extends.get("file"))
            documents = self._documents(file, posixpath.dirname(file)) if file else []
            if not documents:
                return service
            document = documents[0]
        known = document.get("services").keys
        if base in known and (file, base) not in above:
            return without_resets(merged(self._extended(base, document, file, above), service))
        reason = "which extends it in turn" if base in known else f"which is not a service of {file}"
        self.errors.append(extends.mistake(f"{name} extends {base}, {reason}", "name another service"))
        self.is_complete = False
        return service


def merged(base: Value, over: Value, key: str = "") -> Value:
    """Return a value of an earlier file with that of a later one."""
    if over.tag in {"!reset", "!override"} or base.tag == "!reset" or key in REPLACED:
        return over
    if over.kind == "empty":
        return base
    kinds = {base.kind, over.kind}
    if kinds == {"list"} or (key == "env_file" and "empty" not in kinds):
        return replace(over, kind="list", items=(*base.listed(), *over.listed()))
    if not kinds <= {"list", "mapping"} or key.startswith("x-"):
        return over
    earlier, later = base.named(), over.named()
    both = {name: merged(earlier[name], each, name) for name, each in later.items() if name in earlier}
    return replace(base, kind="mapping", items=(), keys=earlier | later | both)
