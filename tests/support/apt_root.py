"""The real apt and dpkg with a root directory and a repository of their own."""

import hashlib
import shutil
from pathlib import Path

from consul_docker_host.core.run import run
from pyinfra_deploy.remote import script
from tests.unit.kit import fake_program, path_with

DIRECTORIES = (
    *("etc/apt/apt.conf.d", "etc/apt/preferences.d", "etc/apt/sources.list.d"),
    *("var/lib/dpkg", "var/lib/apt/lists/partial", "var/cache/apt/archives/partial", "var/log/apt", "repository"),
)


class AptRoot:
    """A host without packages and without package lists."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.index = root / "repository/Packages"
        for name in DIRECTORIES:
            (root / name).mkdir(parents=True)
        for path in (self.index, root / "var/lib/dpkg/status", root / "calls"):
            path.touch()
        (root / "etc/apt/sources.list.d/own.list").write_text(f"deb [trusted=yes] copy:{root}/repository ./\n")
        (root / "apt.conf").write_text(f'Dir "{root}"; Dir::Bin::dpkg "{root}/bin/dpkg"; APT::Sandbox::User "root";\n')
        options = {
            "dpkg": f"--root={root} --log=/dev/null --force-not-root --force-bad-path --force-unsafe-io",
            "dpkg-query": f"--admindir={root}/var/lib/dpkg",
            "apt-get": "",
        }
        for name, own in options.items():
            fake_program(root / "bin", name, f'echo "{name} $*" >>{root}/calls\nexec {shutil.which(name)} {own} "$@"')

    def build(self, name, version="1", relations="", program=""):
        """Return a new deb."""
        tree = self.root / "trees" / f"{name}_{version}"
        (tree / "DEBIAN").mkdir(parents=True, mode=0o755)
        control = f"Package: {name}\nVersion: {version}\nArchitecture: all\nMaintainer: test\nDescription: test\n"
        (tree / "DEBIAN/control").write_text(f"{control}{relations}\n")
        if program:
            fake_program(tree / "usr/bin", program, "")
        package = self.index.with_name(f"{tree.name}.deb")
        run(["dpkg-deb", "-Zgzip", "--build", str(tree), str(package)])
        return package

    def publish(self, package):
        """Add a deb to the repository; the lists do not know it yet."""
        content = package.read_bytes()
        control = (self.root / "trees" / package.stem / "DEBIAN/control").read_text().strip()
        place = f"Filename: {package.name}\nSize: {len(content)}\nSHA256: {hashlib.sha256(content).hexdigest()}"
        self.index.write_text(f"{self.index.read_text()}{control}\n{place}\n\n")

    def run(self, command, stdin="", *, check=True):
        """Run a shell command whose apt and dpkg use this root."""
        environment = {"PATH": path_with(self.root / "bin"), "APT_CONFIG": str(self.root / "apt.conf")}
        return run(["sh", "-c", command], env=environment, stdin=stdin, check=check)

    def install(self, *arguments):
        """Run the deploy's installation."""
        return self.run(script.command("install.sh", "deb", *map(str, arguments)), check=False)

    def installed(self):
        """Return the version of each package."""
        return dict(map(str.split, self.run("dpkg-query --show").stdout.splitlines()))

    def calls(self):
        """Return the command lines of apt and dpkg so far."""
        return (self.root / "calls").read_text()
