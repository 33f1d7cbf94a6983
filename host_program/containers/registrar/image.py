"""Whether Registrator's image still does its work: after many events at once it may hear no more of them.

It then finds containers only by its regular comparison, or never, and its container looks healthy:
https://github.com/gliderlabs/registrator/issues/712
"""

from __future__ import annotations

import contextlib
import time

from host_program import state
from host_program.containers.registrar import UnansweredError, engine
from host_program.containers.registrar.main import Registrar
from host_program.settings import Host
from host_program.system.docker import REGISTRATOR_CONTAINER
from host_program.system.files import write_private
from host_program.system.output import say, shorten

# It takes no longer (s), even while hundreds of containers start.
PATIENCE = 20.0


def missed(host: Host) -> tuple[str, ...]:
    """Return the containers that it has not registered in time; raise UnansweredError if Docker or Consul is silent."""
    registrar = Registrar(host)
    registrar.look({}, is_everything=True)
    due = time.time() - PATIENCE
    in_time = [seen for seen in registrar.seen.values() if 0 < engine.nanoseconds(seen.started) / 10**9 < due]
    # A new one has not compared everything yet.
    if not any(seen.name == REGISTRATOR_CONTAINER for seen in in_time):
        return ()
    registered = registrar.catalogue.services
    # One service shows that it has heard of a container; it does not have all that the package's own program has.
    idents = {seen.name: {service.ident for service in seen.published.services} for seen in in_time}
    names = {name for name, own in idents.items() if own and own.isdisjoint(registered)}
    return () if names and registrar.catalogue.lacks_token() else tuple(sorted(names))


def decide(host: Host, arguments: list[str]) -> int:
    """Exit with 0 if a restart may help: it has missed other containers than before the last one."""
    del arguments
    try:
        names = " ".join(missed(host))
    except UnansweredError:
        return 1
    if not names or names == state.REGISTRATOR_MISSED.read(host):
        return 1
    with contextlib.suppress(OSError):
        write_private(host.path(state.REGISTRATOR_MISSED), names.encode(), group=-1)
    say(shorten(f"Registrator is restarted, because it has not registered: {names}"))
    return 0
