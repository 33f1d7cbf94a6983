"""Let the hosts remember the values of their secrets, and which have served. One that cannot is still deployed to."""

from datetime import UTC, datetime

from pyinfra.api.exceptions import DeployError
from pyinfra.api.host import Host

from pyinfra_deploy import operations
from pyinfra_deploy.clusters.lock import deployer
from pyinfra_deploy.executing.rollout import Rollout
from pyinfra_deploy.outcome import Outcome, State
from pyinfra_deploy.planning.replaced_secrets import Memory
from pyinfra_deploy.record.past_secrets import PATH, Past
from pyinfra_deploy.ssh.session import Session, ask, complaint_of, connector_arguments, silent
from pyinfra_deploy.steps.names import APPLY, INSTALL

# By application and host.
Files = dict[tuple[str, str], Past]


class SecretRecord:
    """The files of former secrets during one deploy or rollback."""

    def __init__(self, rollout: Rollout) -> None:
        self._rollout = rollout
        self._before = rollout.fleet
        self._memory = Memory(rollout.fleet)
        self._files: Files = {}

    def begin(self) -> None:
        """Record the new values before any host has them, so that an interrupted deploy has left its name."""
        if not self._before.changing:
            return
        now = int(datetime.now(UTC).timestamp())
        self._files = {
            (application, host): past for application, host, past in self._memory.list_before_waves(now, deployer())
        }
        stored = {(name, host): self._before.observed[host].secret_values[name].stored for name, host in self._files}
        self._write({key: past for key, past in self._files.items() if past != stored[key]})

    def finish(self) -> None:
        """Record the values that serve after a host's turn. The next deploy notices those that serve only later."""
        done = {each.host for each in self._rollout.outcomes() if self._has_proved(each)}
        served = {
            (application, host): self._memory.served(application, host, past)
            for (application, host), past in self._files.items()
            if host in done and application in self._before.wanted(host)
        }
        self._write({key: past for key, past in served.items() if past != self._files[key]})

    def _has_proved(self, outcome: Outcome) -> bool:
        """Return whether a host has applied its present secrets, and its applications were then found healthy."""
        may_break = self._rollout.hosts[outcome.host].get("cdh_may_break") or ()
        has_applied = not {APPLY, INSTALL}.isdisjoint(outcome.changed)
        return outcome.state is State.OK and has_applied and "application" not in may_break

    def _write(self, files: Files) -> None:
        def write(opened: Session, host: Host) -> None:
            for (application, name), past in files.items():
                if name == host.name:
                    _write_file(opened, host, PATH.format(application), f"{past.model_dump_json()}\n")

        if not files:
            return
        _, faults = ask({name: self._rollout.hosts[name] for _, name in files}, write, silent)
        for fault in faults:
            self._rollout.say(f"warning: {fault.host}: it will not know which secrets were replaced: {fault.reason}")


def _write_file(opened: Session, host: Host, path: str, text: str) -> None:
    arguments = connector_arguments(opened.state, host) | {"_stdin": f"{operations.digest_of(text)}\n{text}"}
    is_written, _ = host.run_shell_command(operations.run_script("private-write.sh", path, ""), **arguments)
    if not is_written:
        raise DeployError(complaint_of(host) or f"{path} cannot be written")
