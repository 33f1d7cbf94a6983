"""Install the security updates of an existing image, and count those that remain, by the image's own apt."""

from dataclasses import dataclass

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import say, stage, warn_fitted
from consul_docker_host.core.run import TAIL_LINES, Result
from consul_docker_host.image.apt import LISTS, counted, date_of, reason_of, security_releases
from consul_docker_host.image.bake import SCRIPT_SECONDS, SCRIPTS, Root, timeout_factor
from consul_docker_host.image.request import Request

SCRIPT = SCRIPTS.parent / "updates.sh"
# The script's exit code if it cannot read the archive, in which case it has changed no package.
NO_ARCHIVE = 75


@dataclass(slots=True, kw_only=True)
class Updates:
    """The security updates of one image; ``date`` is the archive's day, as soon as none is known to be pending."""

    request: Request
    epoch: int
    is_wanted: bool
    needs_archive: bool = False
    date: str = ""

    def install(self, root: Root) -> None:
        """Install the pending updates, if they are wanted. Of an archive that does not answer, `count` warns."""
        if not self.is_wanted:
            return
        with stage("installing security updates"):
            result = self.run(root, "install")
        if result.returncode and (self.needs_archive or result.returncode != NO_ARCHIVE):
            tail = "".join(f"\n    {line}" for line in result.output.splitlines()[-TAIL_LINES:])
            option = "--cached in place of --fresh" if self.needs_archive else "--cached"
            hint = f"try again, or keep its versions with {option}"
            raise BuildError(f"--base {self.request.base}: cannot install its security updates{tail}", hint=hint)

    def count(self, root: Root) -> None:
        """Report the updates that are pending."""
        with stage("asking the archive for updates"):
            result = self.run(root, "list")
        base, pending = f"--base {self.request.base}", result.stdout.split()
        if result.returncode:
            warn_fitted(f"{base}: may lack security fixes, which cannot be counted: {reason_of(result)}")
        elif not security_releases(root.tree / LISTS):
            warn_fitted(
                f"{base}: may lack security fixes, because its apt sources have no security archive; "
                "use a base with a line such as 'deb URL SUITE-security main'"
            )
        elif pending and self.is_wanted:
            warn_fitted(
                f"{base}: still lacks the security updates of {', '.join(pending)}, which are held or pinned, belong "
                "to Docker or Consul, or need the machine's disk; use a newer base, or upgrade them on the running host"
            )
        elif pending:
            warn_fitted(f"{base}: lacks {counted(pending, 'security update')}, because of --cached")
        else:
            say("no security update is pending")
            self.date = date_of(root.tree / LISTS)

    def run(self, root: Root, action: str) -> Result:
        """Run an action of the script in the root."""
        seconds = SCRIPT_SECONDS * timeout_factor(self.request)
        return root.step(SCRIPT, action, epoch=self.epoch, is_online=True, seconds=seconds, check=False)
