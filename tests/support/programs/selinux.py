"""Debian's own policy of SELinux and the programs that read it, unpacked and not installed.

Installed they would change what the scripts do on the machine that runs the tests.
"""

from dataclasses import dataclass
from pathlib import Path

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import cache_folder
from tests.support.programs.unpacked import unpack

PACKAGES = (
    *("selinux-policy-default", "policycoreutils", "selinux-utils"),
    *("setools", "python3-setools", "python3-networkx"),
)
# Those that name what the module of the package needs; the whole policy takes ten times as long.
MODULES = ("base", "dnsmasq", "iptables", "networkmanager", "unconfined")
# The base names a user of a module that is left out.
USER = "(user xdm) (userrole xdm system_r) (userlevel xdm (s0)) (userrange xdm ((s0) (s0)))\n"
STORE = """module-store = direct
expand-check = 0
compiler-directory = {compilers}
[sefcontext_compile]
path = {tools}/usr/sbin/sefcontext_compile
args = $@
[end]
[setfiles]
path = /bin/true
args = $@
[end]
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Policy:
    """A compiled policy below ``root``, and the unpacked programs in ``tools``."""

    tools: Path
    root: Path

    def type_of(self, path: str, *, kind: str = "file") -> str:
        """Return the type that a path gets when it is labelled."""
        contexts = self.root / "etc/selinux/default/contexts/files/file_contexts"
        line = run([str(self.tools / "usr/sbin/matchpathcon"), "-m", kind, "-f", str(contexts), path]).stdout
        return line.split()[-1].split(":")[2]

    def allows(self, source: str, target: str, kind: str, *permissions: str) -> bool:
        """Say whether a domain has all these permissions for a type, whatever the policy's switches are."""
        rules = self._ask("sesearch", "--allow", "-s", source, "-t", target, "-c", kind).splitlines()
        allowed = [rule.partition(f":{kind} ")[2] for rule in rules if rule.endswith(";")]
        return set(permissions) <= set(" ".join(allowed).replace(";", "").split())

    def type_of_port(self, port: int) -> str:
        """Return the type of a TCP port; a line about this port alone overrides those of ranges."""
        lines = [line for line in self._ask("seinfo", "--portcon", str(port)).splitlines() if " tcp " in line]
        return min(lines, key=lambda line: "-" in line.split()[2]).split(":")[2]

    def _ask(self, program: str, *arguments: str) -> str:
        (compiled,) = (self.root / "etc/selinux/default/policy").iterdir()
        library = {"PYTHONPATH": str(self.tools / "usr/lib/python3/dist-packages")}
        # The library is compiled for the distribution's Python.
        argv = ["/usr/bin/python3", str(self.tools / "usr/bin" / program), *arguments, str(compiled)]
        return run(argv, env=library).stdout


def policy_with(module: Path, root: Path) -> Policy:
    """Compile Debian's policy, extended by a module, into an empty folder."""
    tools = cache_folder("selinux") / "unpacked"
    unpack(tools, *PACKAGES)
    compilers = next(tools.rglob("hll/pp")).parent
    (root / "var/lib/selinux/default").mkdir(parents=True)
    run(["cp", "--recursive", str(tools / "etc"), str(root)])
    (root / "etc/selinux/semanage.conf").write_text(STORE.format(tools=tools, compilers=compilers))
    (root / "xdm.cil").write_text(USER)
    modules = [tools / f"usr/share/selinux/default/{name}.pp.bz2" for name in MODULES]
    options = [option for path in (*modules, root / "xdm.cil", module) for option in ("-i", str(path))]
    run([str(tools / "usr/sbin/semodule"), "-n", "-p", str(root), "-s", "default", *options])
    return Policy(tools=tools, root=root)
