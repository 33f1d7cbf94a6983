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

    @property
    def has_search(self):
        """Whether programs ask for a short name, for whose first domain every server fails."""
        return SEARCH in OPTIONS[self.options]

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
        return label if self.site.has_search and way.client != "cookies" else f"{label}.{INTERNAL}."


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

    The arguments have the result and its seconds by the way. resolved and Docker's resolver have rules of their own,
    so glibc may get another result in a container than on the host. Either is right.
    """
    for way, (result, seconds) in own.items():
        places = dict.fromkeys(Way(place, "glibc") for place in ("host", "bridge", way.place))
        references = [control[each] for each in places if each in control]
        usual, usual_seconds = control[way._replace(protocol="udp")]
        if _waits_in_docker(site, way, *control[Way(way.place, "glibc")]):
            continue
        wanted, limit = {each for each, _ in references}, max(usual_seconds, *(each for _, each in references))
        # Where the control gives up, the answer that it has waited for is right too.
        if site.manager == "resolved" or (FAILED in wanted and limit >= 1):
            wanted |= _list_late_answers(site, way)
        # Docker's resolver gives up after 4 s, and resolved has needed longer than that on the control too.
        if site.manager == "resolved" and way.place == "network" and min(seconds, references[0][1]) >= 4:
            wanted.add(FAILED)
        if result not in wanted and not _fails_by_itself(site, way, result, usual, usual_seconds):
            yield f"{way}: {result} in place of {' or '.join(sorted(wanted))}"
        # After an error or no answer, a program goes on to the other lines of resolv.conf, and waits there for a
        # silent server once more. The manual has this among the known problems.
        waits_twice = limit >= 1 and (result == FAILED or (site.has_search and way.client != "cookies"))
        # After an error, resolved tries each server in several ways, which takes up to 4 s on either host.
        is_probing = site.manager == "resolved" and site.has_search and way.place != "bridge"
        # Docker 20.10 passes over a denial, and here the next two servers have only errors, at which musl waits.
        is_passed_over = (way.place, result, usual) == ("network", FAILED, DENIED) and site.has_search
        if not (waits_twice or is_probing or is_passed_over) and not is_within(seconds - limit, LATER_SECONDS):
            yield f"{way}: {result} after {seconds} s in place of {limit} s"


def _waits_in_docker(site, way, result, seconds):
    """Return whether Docker's resolver fails on the control, or needs the third server, whose place ours has taken.

    It asks the host's other servers itself after an error, and in version 20.10 after a denial.
    """
    has_three = len(site.servers.split()) == 3
    return way.place == "network" and (seconds >= 1 if result == FAILED else seconds >= 4 and has_three)


def _list_late_answers(site, way):
    """Return the results of the servers up to the first that always has one; resolved may keep to any after a fault."""
    behaviours, results = site.servers.split(), set()
    has_fault = site.has_search or not {"answers", "denies", "replaced"}.issuperset(behaviours)
    keeps_any = site.manager == "resolved" and way.place != "bridge" and has_fault
    for number, behaviour in enumerate(behaviours, 1):
        results |= {DENIED} if behaviour in {"denies", "replaced"} else set()
        results |= {f"10.7.7.{number}"} if behaviour in {"answers", "returns", "replaced"} else set()
        if behaviour in {"answers", "denies"} and not keeps_any:
            break
    return results if keeps_any or site.manager != "resolved" else results - {DENIED}


def _fails_by_itself(site, way, result, usual, seconds):
    """Return whether the library fails on the control too, and not by the race of musl.

    Only glibc goes on searching after an error, and by TCP it reports an error as a denial. By TCP, c-ares 1.18 asks
    only once, and waits no longer than resolved waits for a silent server.
    """
    if way == ("host", "c-ares", "tcp") and site.manager == "resolved" and seconds >= 5:
        return result == FAILED
    if site.has_search and way.client != "glibc":
        return {result, usual} <= {DENIED, FAILED}
    return usual == FAILED and (result == FAILED or (result == DENIED and way[1:] == ("glibc", "tcp")))
