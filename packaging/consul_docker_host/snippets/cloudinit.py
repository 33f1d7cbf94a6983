"""Write the cloud-init snippets: each sets up a complete host, alone or combined with the user's own cloud-config.

``repository`` adds the package repository and installs the package from it. ``package`` installs the deb or the rpm of
this build from any web server. ``inline`` contains the files themselves, for hosts that reach neither.
"""

import base64
import contextlib
import shlex
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import yaml

from consul_docker_host.package import archive_sources, symlinks
from consul_docker_host.package.description import Format
from consul_docker_host.package.plan import MOVED, Entry, Plan
from consul_docker_host.snippets import installer, programs
from consul_docker_host.snippets.installer import Download

# User data is too small for documentation.
INLINE_MIB = 16
LEFT_OUT = ("usr/share/doc/", "usr/share/lintian/", "usr/share/man/")
# The placeholder if the settings name no server; the script refuses it with one line.
NO_URL = "REPLACE-WITH-THE-ADDRESS-OF-THE-PACKAGES"
# cloud-init joins the commands of all parts to one script and reports only the exit code of the last one.
KEEP_FAILURE = "[ $? -eq 0 ] || trap 'exit 1' EXIT"
APPEND = "list(append)+dict(no_replace,recurse_list)"
# Beside cloud-init's own copy of the user data.
URL_FILE = "/var/lib/cloud/consul-docker-host.url"
HEADER = """#cloud-config
# consul-docker-host {version}, {title}.
# To add a host's settings (/etc/default/consul-docker-host) and your own cloud-config:
#   cdh build.cloud-init --from {name} --host KEY=VALUE --user-data FILE
"""
NO_URL_NOTE = """# Replace PACKAGE_URL by a web directory with the packages (end it with /), or set
# cloud_init.package_url and build again.
"""
INLINE_NOTE = """# For Debian and Ubuntu. In Terraform read it with file(), because templatefile() replaces ${...}.
# A file whose owner a package creates needs `defer: true`, else cloud-init skips later files.
"""
NO_PROGRAMS_NOTE = """# To install Docker and Consul too, build with cloud_init.install_programs = true.
"""


def host_path(path: str) -> str:
    """Return the absolute path at which the snippet writes a file of ours: it acts for the administrator."""
    for package_folder, admin_folder in MOVED.items():
        if path.startswith(package_folder):
            return "/" + admin_folder + path.removeprefix(package_folder)
    return "/" + path


def entry_path(entry: Entry) -> str:
    """Return the absolute path at which the snippet writes a file of the tree; the overlay's files keep theirs."""
    return f"/{entry.path}" if entry.origin else host_path(entry.path)


def inline_files(plan: Plan) -> tuple[Entry, ...]:
    """Return the files in ``inline``: all but our documentation."""
    return tuple(entry for entry in plan.entries if entry.origin or not entry.path.startswith(LEFT_OUT))


def fits_inline(plan: Plan) -> bool:
    """Return whether the files are small enough for user data, which is built and read in memory."""
    return sum(entry.size for entry in inline_files(plan)) <= INLINE_MIB << 20


def snippets(plan: Plan, scripts: Path) -> dict[str, str]:
    """Return the snippets that need no package, by file name; ``scripts`` is the directory of their scripts.

    ``repository.yaml`` is written only if the settings name the archive's key.
    """
    made = {"inline.yaml": inline_snippet(plan, scripts)} if fits_inline(plan) else {}
    if plan.repository.key:
        made["repository.yaml"] = repository_snippet(plan, scripts)
    return made


def inline_snippet(plan: Plan, scripts: Path) -> str:
    """Return the cloud-config that contains the package's files and starts the host."""
    files = [tree_file(plan, entry) for entry in inline_files(plan) if not entry.link]
    config = {
        "merge_how": APPEND,
        "package_update": True,
        "packages": [first_choice(name) for name in plan.relations.named("depends", "deb")],
        "write_files": files,
        "runcmd": with_symlinks(plan, [block((scripts / "inline.sh").read_text())]),
    }
    return _snippet_text(config, "inline.yaml", plan, title="every file inside", note=INLINE_NOTE)


def with_symlinks(plan: Plan, setup: list[Any]) -> list[Any]:
    """Return runcmd: make the symlinks, which write_files cannot, set the host up, and start what they enable."""
    lines = []
    for entry in plan.entries:
        if entry.link:
            lines.append(shlex.join(["mkdir", "-p", str(Path("/", entry.path).parent)]))
            lines.append(shlex.join(["ln", "-sfT", "--", entry.link, f"/{entry.path}"]))
    units = [Path(path).name for path in symlinks.enabling_links(plan.entries)]
    make = [["sh", "-ec", block("\n".join(lines) + "\n")], KEEP_FAILURE] if lines else []
    start = [["systemctl", "--no-block", "start", *units], KEEP_FAILURE] if units else []
    return [*make, *setup, *start]


def package_snippet(plan: Plan, scripts: Path, downloads: Mapping[Format, Download]) -> str:
    """Return the cloud-config that fetches, verifies and installs the package for the host's format."""
    urls = installer.package_urls(plan) or NO_URL
    config: dict[str, Any] = {"merge_how": APPEND, "package_update": True}
    values, without = {"PACKAGE_URL": urls}, installer.unused_buckets(plan)
    if installer.is_signed(plan):
        values = {"PACKAGE_URL_FILE": URL_FILE}
        config["write_files"] = [root_file(URL_FILE, f"{urls}\n", mode=0o600)]
    else:
        without.append("signed")
    values |= installer.download_values(downloads)
    if plan.install_programs:
        values |= programs.consul_values(plan.consul_mirror, plan.consul_key_fingerprint, plan.consul_version)
        without += programs.unused_parts(plan.consul_version, has_applications=plan.has_applications)
    else:
        without += ["programs", "pinning", "docker-dns"]
    config["runcmd"] = commands(programs.parts(scripts, "package", without=without), values)
    note = ("" if plan.package_url else NO_URL_NOTE) + ("" if plan.install_programs else NO_PROGRAMS_NOTE)
    return _snippet_text(config, "package.yaml", plan, title="installed from a web server or bucket", note=note)


def repository_snippet(plan: Plan, scripts: Path = programs.SCRIPTS) -> str:
    """Return the cloud-config that adds the package repository, for apt and for dnf, and installs the package."""
    repository, channel = plan.repository, plan.repository.channel
    files = {
        archive_sources.APT_KEY: repository.key,
        archive_sources.RPM_KEY: repository.key,
        archive_sources.yum_source_path(channel): archive_sources.yum_source(repository.url, channel),
    }
    config = {
        "merge_how": APPEND,
        "bootcmd": [["cloud-init-per", "instance", "consul-docker-host-source", *_add_apt_source(plan, scripts)]],
        "write_files": [root_file(f"/{path}", text) for path, text in files.items()],
    }
    # An upgrade of the keyring package brings the host the repository's next key.
    packages = [plan.name, archive_sources.PACKAGE]
    if plan.install_programs:
        values = installer.repository_values(repository, channel, packages)
        script = programs.parts(
            scripts,
            "repository",
            without=programs.unused_parts(plan.consul_version, has_applications=plan.has_applications),
        )
        steps: dict[str, Any] = {"runcmd": commands(script, values)}
    else:
        steps = {"package_update": True, "packages": packages}
    note = "" if plan.install_programs else NO_PROGRAMS_NOTE
    return _snippet_text(config | steps, "repository.yaml", plan, title="installed from its repository", note=note)


def _add_apt_source(plan: Plan, scripts: Path) -> list[str]:
    url, channel = plan.repository.url, plan.repository.channel
    values = {
        "PATTERN": archive_sources.source_pattern(url),
        "CHANNEL": channel,
        "KEY": f"/{archive_sources.APT_KEY}",
        "SOURCE": f"/{archive_sources.apt_source_path(channel)}",
        "TEXT": archive_sources.apt_source(url, channel, plan.name),
    }
    script = programs.parts(scripts, "add-source")
    return ["env", *(block(f"{key}={value}") for key, value in values.items()), "sh", "-c", block(script)]


def commands(script: str, values: Mapping[str, str]) -> list[Any]:
    """Return the entries of runcmd that run a script with these variables, and keep its failure for cloud-init."""
    return [["env", *(f"{key}={value}" for key, value in values.items()), "sh", "-c", block(script)], KEEP_FAILURE]


def tree_file(plan: Plan, entry: Entry) -> dict[str, Any]:
    """Return the entry of write_files for a file of the tree."""
    return root_file(entry_path(entry), "", mode=entry.mode) | content_keys((plan.tree / entry.path).read_bytes())


def content_keys(content: bytes) -> dict[str, str]:
    """Return the keys of write_files that carry a file's content; one that is not text is written in base64."""
    if b"\0" not in content:
        with contextlib.suppress(UnicodeDecodeError):
            return {"content": block(content.decode())}
    return {"content": block(base64.encodebytes(content).decode()), "encoding": "b64"}


def root_file(path: str, content: str, *, mode: int = 0o644) -> dict[str, Any]:
    """Return one entry of write_files that root owns.

    The owner is root, because no other account may exist yet, and an unknown owner makes cloud-init skip later files.
    The mode is quoted, because without quotes YAML reads an octal mode as a decimal number.
    """
    permissions = Quoted(f"{mode:04o}")
    return {"path": path, "owner": "root:root", "permissions": permissions, "content": block(content)}


def block(text: str) -> str:
    """Return a text for the YAML writer: line by line, or escaped if it is not ASCII.

    Terraform's `cloudinit_config` declares its parts as 7bit, so cloud-init reads only ASCII from them.
    """
    is_plain = text.isascii() and text.replace("\n", "").replace("\t", "").isprintable()
    return Block(text) if text and is_plain else Quoted(text)


def first_choice(relation: str) -> str:
    """Return a relation's first alternative without a version, because cloud-init's package list takes only names."""
    return relation.partition("|")[0].split()[0]


def _snippet_text(config: dict[str, Any], name: str, plan: Plan, *, title: str, note: str = "") -> str:
    """Return a snippet's text: the header with a ``note`` below it, then the cloud-config."""
    return HEADER.format(title=title, version=plan.version, name=Path(name).stem) + note + dump(config)


class Block(str):
    """A text that is written line by line below a bar."""

    __slots__ = ()


class Quoted(str):
    """A text that is written in double quotes."""

    __slots__ = ()


# LibYAML takes a sixth of the time of PyYAML's own emitter, but an installation from source may lack it.
class _Dumper(getattr(yaml, "CSafeDumper", yaml.SafeDumper)):  # type: ignore[misc]
    """Writes every value where it stands: a snippet has no anchors, so none need to be looked for."""

    def ignore_aliases(self, data: Any) -> bool:
        """Return True: a value that occurs twice is written twice."""
        del data
        return True


def _represent_block(dumper: yaml.SafeDumper, text: Block) -> yaml.ScalarNode:
    return dumper.represent_scalar("tag:yaml.org,2002:str", str(text), style="|")


def _represent_quoted(dumper: yaml.SafeDumper, text: Quoted) -> yaml.ScalarNode:
    return dumper.represent_scalar("tag:yaml.org,2002:str", str(text), style='"')


_Dumper.add_representer(Block, _represent_block)
_Dumper.add_representer(Quoted, _represent_quoted)


def dump(value: object) -> str:
    """Return a value as YAML in ASCII, keys in their order, no line folded."""
    text: str = yaml.dump(value, Dumper=_Dumper, sort_keys=False, width=4096, allow_unicode=False)
    return text
