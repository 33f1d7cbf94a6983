"""The table of name servers with which a host must resolve outside names as a control without the package does."""

import itertools
from typing import NamedTuple

from consul_docker_host.testbed.speed import is_within
from tests.support.programs.look_up import DENIED, FAILED
from tests.support.programs.site_servers import BROKEN, INTERNAL

BEHAVIOURS = ("answers", "denies", "fails", "refuses", "silent", "returns", "replaced")
SEARCH, IMPATIENT = f"search {BROKEN} {INTERNAL}\n", "options timeout:1 attempts:1\n"
OPTIONS = {"plain": "", "search": SEARCH, "impatient": IMPATIENT, "both": f"{SEARCH}{IMPATIENT}options edns0\n"}
MANAGERS = ("resolv.conf", "resolved")
# How much later than on the control an answer may come.
LATER_SECONDS = 1.0
_numbers = itertools.count(1)


class Site(NamedTuple):
    """What the servers do, in their order; the key of the other lines of resolv.conf; and who manages that file."""

    servers: str
    options: str = "plain"
    manager: str = MANAGERS[0]

    def __str__(self):
        return "-".join((self.manager, *self.servers.split(), self.options))


class Stage(NamedTuple):
    """The servers' addresses in their order, and whether a server that returns is away."""

    addresses: tuple[str, ...]
    is_away: bool = False

    @property
    def lines(self):
        """Their lines in resolv.conf."""
        return "".join(f"nameserver {address}\n" for address in self.addresses)


class Way(NamedTuple):
    """Where a program asks, with which library, and by which protocol."""

    place: str
    client: str
    protocol: str = "udp"


class Trial:
    """One run of a site, with names and addresses that no cache knows."""

    def __init__(self, site):
        self.site, self.number = site, next(_numbers)
        self.options = OPTIONS[site.options]
        servers = {f"10.53.{self.number}.{at}": each for at, each in enumerate(site.servers.split(), 1)}
        # Before its replacement, the server at that position denies the company's names.
        former = {each: f"{each[:-1]}1{each[-1]}" for each in servers if servers[each] == "replaced"}
        self.arguments = [f"{address}={each}" for address, each in servers.items()]
        self.arguments += [f"{address}=denies" for address in former.values()]
        self.stages = [Stage(tuple(servers))]
        if former or "returns" in servers.values():
            self.stages.insert(0, Stage(tuple(former.get(each, each) for each in servers), is_away=True))

    def name(self, way):
        """Return the name that a program asks for in each stage; dig has its own rules for search domains."""
        label = "-".join((*way, str(self.number)))
        return label if SEARCH in self.options and way.client != "cookies" else f"{label}.{INTERNAL}."


def list_sites():
    """Return sites that have each pair of values; the rows with three servers are Latin squares of order 7."""
    sites, count, options = [], len(BEHAVIOURS), list(OPTIONS)
    for first, second in itertools.product(range(count), repeat=2):
        third, option, manager = ((first + step * second) % count for step in (1, 2, 3))
        servers = " ".join(BEHAVIOURS[each] for each in (first, second, third))
        sites.append(Site(servers, options[option % len(options)], MANAGERS[manager % 2]))
    for at, behaviour in enumerate(BEHAVIOURS):
        sites.append(Site(behaviour, options[at % len(options)], MANAGERS[at % 2]))
        sites.append(Site(f"{behaviour} {BEHAVIOURS[at - 4]}", options[at % len(options)], MANAGERS[at // 2 % 2]))
    return sites


# Rows in which the order, an error or a cache decides, and in which no look-up takes long.
QUICK = [
    Site("answers denies"),
    Site("slow answers"),
    Site("fails fails"),
    Site("answers answers", "search"),
    Site("refuses answers"),
    Site("stopped answers"),
    Site("silent answers", "impatient"),
    Site("silent silent answers", "impatient"),
    Site("returns denies", "impatient"),
    Site("returns answers", "impatient"),
    Site("replaced denies"),
    Site("replaced"),
]


def find_faults(site, control, own):
    """Yield each way in which the host with the package differs from glibc on the control.

    The arguments have the result and its seconds by the way. With resolved, glibc in a container asks the servers
    itself, and may get another result than on the host. Either is right.
    """
    references = [control[way] for way in (Way("host", "glibc"), Way("bridge", "glibc")) if way in control]
    has_search = SEARCH in OPTIONS[site.options]
    for way, (result, seconds) in own.items():
        usual, usual_seconds = control[way._replace(protocol="udp")]
        here, here_seconds = control[Way(way.place, "glibc")]
        # After an error, and in version 20.10 after a denial, Docker's resolver asks the host's other servers itself.
        # If it waits for a silent one on the control, it does so here too, and ours has taken the place of the third.
        has_waited = here_seconds >= (1 if here == FAILED else 4)
        if way.place == "network" and has_waited and (here == FAILED or len(site.servers.split()) == 3):
            continue
        wanted, limit = {here, *(each for each, _ in references)}, max(usual_seconds, *(each for _, each in references))
        is_unanswered = FAILED in wanted and limit >= 1
        # resolved keeps to a later server after an outage.
        is_better = (site.manager == "resolved" or FAILED in wanted) and _is_first_answer(site, result)
        is_better |= is_unanswered and result == DENIED and "answers" not in site.servers
        # A library may fail where it does so on the control too. Only glibc goes on searching after an error, and by
        # TCP it reports an error as a denial.
        is_own_search = (
            way.client != "glibc" and has_search and (result == usual or {result, usual} == {DENIED, FAILED})
        )
        is_own_failure = usual == FAILED and result in {FAILED, DENIED if way[1:] == ("glibc", "tcp") else FAILED}
        if not (result in wanted or is_better or is_own_search or is_own_failure):
            yield f"{way}: {result} in place of {' or '.join(wanted)}"
        # After an error or no answer, a program goes on to the other lines of resolv.conf, and waits there for a
        # silent server once more. The manual has this among the known problems.
        waits_twice = limit >= 1 and (result == FAILED or (has_search and way.client != "cookies"))
        if not waits_twice and not is_within(seconds - limit, LATER_SECONDS):
            yield f"{way}: {result} after {seconds} s in place of {limit} s"


def _is_first_answer(site, result):
    """Return whether this is an address, and no server before the one that gives it always answers or denies."""
    if result in {DENIED, FAILED}:
        return False
    before = site.servers.split()[: int(result.rpartition(".")[2]) - 1]
    return not {"answers", "denies"}.intersection(before)
