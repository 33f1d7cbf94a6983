"""A directory in which the real dpkg or rpm installs packages and runs their scripts, with this machine's programs."""

import shutil
from pathlib import Path, PurePath

from consul_docker_host.backends import choose_backend
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.package.plans import make_plan
from consul_docker_host.settings.load import project_settings
from consul_docker_host.testbed.speed import scaled
from tests.support.overlay import write_overlay
from tests.support.packages import NAME

ENTER = 'mount --bind -o ro /usr host && mount --bind /dev/null dev/null && exec chroot . "$@"'
INSTALL = {
    "deb": ("dpkg", "--force-depends", "--force-unsafe-io", "--install"),
    "rpm": ("rpm", "--nodeps", "--ignoresize", "--oldpackage", "--replacepkgs", "--upgrade"),
}
REMOVE = {"deb": ("dpkg", "--purge"), "rpm": ("rpm", "--erase")}


def write_project(project, files, version, settings=""):
    """Write these files as a project's overlay, and its settings as own.toml."""
    write_overlay(project, files)
    (project / "own.toml").write_text(f'package.version = "{version}"\noverlay.directory = "overlay"\n{settings}')


def build_package(project, family, files, version, settings=""):
    """Return the package of a new project that has these files as its overlay."""
    write_project(project, files, version, settings)
    work = Workspace(own=project)
    package = project / f"{version}.{family}"
    choose_backend("nfpm").build(make_plan(project_settings(work, project / "own.toml"), work), family, package)
    return package


class PrivateRoot:
    """A root without packages; nothing is mounted in it between two commands."""

    def __init__(self, path, family):
        self.path = path
        self.family = family
        for name in ("host", "tmp", "var/tmp", "var/lib/dpkg/info", "var/lib/dpkg/updates"):
            (path / name).mkdir(parents=True)
        libraries = [f"lib/{each.name}" for each in Path("/usr/lib").glob("*-linux-gnu")]
        # Rust's coreutils are in lib/cargo.
        shared = ("lib/cargo", "lib/rpm", "share/dpkg", *libraries)
        self.write({name: PurePath("/host", name) for name in ("bin", "sbin", "lib", "lib64")})
        self.write({f"usr/{name}": PurePath("/host", name) for name in shared})
        self.write({"usr/bin/awk": PurePath("/bin", Path(shutil.which("awk")).resolve().name)})
        self.write({"dev/null": "", "var/lib/dpkg/status": ""})
        self.write({"etc/passwd": "root:x:0:0::/root:/bin/sh\n", "etc/group": "root:x:0:\n"})
        # Compiling the host program would take most of the time.
        self.write({"usr/bin/python3": PurePath("/bin/false")})

    def write(self, files):
        """Replace files; a PurePath is a symlink's text, and None deletes a file."""
        for name, content in files.items():
            path = self.path / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.unlink(missing_ok=True)
            if isinstance(content, PurePath):
                path.symlink_to(content)
            elif content is not None:
                path.write_text(content)

    def read(self, word):
        """Return the files and symlinks in /etc, /opt and /usr/local that have a word in their paths."""
        paths = (each for top in ("etc", "opt", "usr/local") for each in (self.path / top).rglob("*"))
        named = {str(each.relative_to(self.path)): each for each in paths if each.is_symlink() or each.is_file()}
        return {
            name: each.readlink() if each.is_symlink() else each.read_text()
            for name, each in named.items()
            if word in name
        }

    def run(self, *argv, fails=False):
        """Run a command in the root, without a network, and return its output."""
        command = ["unshare", "--mount", "--net", "sh", "-c", ENTER, "sh", *argv]
        environment = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "TMPDIR": "/var/tmp", "HOME": "/root"}
        done = run(command, cwd=self.path, env=environment, timeout=scaled(120), check=False)
        assert bool(done.returncode) == fails, done.output
        return done.output

    def install(self, package, *, fails=False):
        """Install a package, whichever version the root has."""
        shutil.copyfile(package, self.path / package.name)
        return self.run(*INSTALL[self.family], f"/{package.name}", fails=fails)

    def remove(self):
        """Remove the package with its conffiles."""
        return self.run(*REMOVE[self.family], NAME)
