"""Report what a removal leaves on the hosts: programs that the package needed, and those that serve the network."""

from collections.abc import Iterator, Mapping, Sequence

from pyinfra_deploy.facts import pairs_in
from pyinfra_deploy.inventory.data import Hosts
from pyinfra_deploy.outcome import Outcome
from pyinfra_deploy.remote.questions import ask_script
from pyinfra_deploy.ssh.session import ask


def left_lines(hosts: Hosts, outcomes: Sequence[Outcome]) -> tuple[str, ...]:
    """Return a line for each combination of programs that a removal has left, with the hosts."""
    chosen = {outcome.host: hosts[outcome.host] for outcome in outcomes if outcome.is_good}
    answers, _ = ask(chosen, lambda: pairs_in(ask_script("left.sh")))
    return tuple(describe_left({name: programs for name, programs in answers.items() if programs}))


def describe_left(programs_by_host: Mapping[str, Mapping[str, str]]) -> Iterator[str]:
    """Yield the lines, equal hosts together."""
    groups: dict[str, list[str]] = {}
    for name, programs in programs_by_host.items():
        text = ", ".join(
            f"{program} (serves {', '.join(places.split())})" if places.strip() else program
            for program, places in programs.items()
        )
        groups.setdefault(text, []).append(name)
    yield from (f"{', '.join(names)}: still installed: {text}" for text, names in groups.items())
