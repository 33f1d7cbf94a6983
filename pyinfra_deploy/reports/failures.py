"""Say at once why an application fails, while the deploy still waits for it."""

from collections.abc import Callable
from dataclasses import dataclass, field

from pyinfra_deploy.ssh.session import FAILING, Tell


@dataclass(kw_only=True)
class EarlyFailures:
    """Stands before ``show_step``. ``way_back`` returns the command that would undo the deploy, if there is one."""

    show_step: Tell
    say: Callable[[str], None]
    way_back: Callable[[], str]
    _reported: set[tuple[str, str]] = field(default_factory=set)

    def tell(self, host: str, step: str) -> None:
        """Show a step, or the first reason for each application of a host."""
        if not step.startswith(FAILING):
            self.show_step(host, step)
            return
        application, _, reason = step.removeprefix(FAILING).partition(": ")
        if (host, application) in self._reported:
            return
        self._reported.add((host, application))
        self.say(f"{host}: {application} is failing: {reason}")
        rollback = self.way_back()
        then = f", and roll back with: {rollback}" if rollback else ""
        self.say(f"  the deploy keeps waiting, because it may still recover; you can interrupt with Ctrl-C{then}")
