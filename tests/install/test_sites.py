"""Scenario: outside names resolve as on a host without the package, and Consul's names in every container.

Both hosts get the same servers in the same way. Each site is asked in all ways at once: by each library, by UDP and
TCP, on the host, on Docker's default bridge, and through Docker's resolver.
"""

from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.install.sites_kit import WAYS, site_host, site_image
from tests.support.programs.look_up import DENIED
from tests.support.sites import QUICK, Site, Trial, Way, find_faults, list_sites

pytestmark = [
    pytest.mark.long,
    pytest.mark.needs("musl-tools"),
    pytest.mark.family("deb"),
    pytest.mark.runs_on("debian-13"),
    pytest.mark.long_also_on("debian-12"),
    pytest.mark.timeout(900),
]

OTHER_MANAGERS = ("UPSTREAMS", "resolved.conf", "resolvconf", "openresolv")
SITES = [
    *dict.fromkeys([*QUICK, *list_sites(), Site("silent answers"), Site("answers denies", manager="resolved")]),
    *(Site(servers, manager=each) for each in OTHER_MANAGERS for servers in ("answers denies", "fails fails")),
]
SITES.sort(key=lambda site: site.manager)


@pytest.fixture(scope="module")
def image(lab, distribution, installer):
    return site_image(lab, distribution, installer)


@pytest.fixture(scope="module")
def hosts(request, lab, image, installer):
    with (
        site_host(lab, image, "control", request.param) as control,
        site_host(lab, image, "own", request.param, installer) as own,
    ):
        yield control, own


@pytest.mark.parametrize(
    ("hosts", "site"), [(each.manager, each) for each in SITES], indirect=["hosts"], scope="module", ids=map(str, SITES)
)
def test_names_resolve_as_on_a_host_without_the_package(hosts, site, record_property):
    (control, own), trial = hosts, Trial(site)
    with ThreadPoolExecutor() as pool:
        # By TCP, glibc waits for a silent server without end.
        before = pool.submit(control.try_stages, trial, [way for way in WAYS if way.protocol == "udp"])
        after = own.try_stages(trial, WAYS)
    record_property("results", repr((before.result(), after)))
    faults = [
        f"stage {number}: {fault}"
        for number, results in enumerate(zip(before.result(), after, strict=True), 1)
        for fault in find_faults(site, *results)
    ]
    # Where Docker's first server is not ours, TCP is redirected only as the repetition of a query.
    ways = [way for way in WAYS if site.manager != "resolved.conf" or way.protocol == "udp"]
    consul = own.resolve(dict.fromkeys(ways, "consul.service.consul."))
    faults += [
        f"{way}: Consul's name is {result}" for way, (result, _) in consul.items() if result != own.host.address()
    ]
    assert not faults, "\n".join(faults)


@pytest.mark.parametrize("servers", ["answers denies", "denies answers"])
@pytest.mark.parametrize("hosts", ["two-links"], indirect=True)
def test_containers_find_what_resolved_finds_by_any_of_its_links(hosts, servers):
    (control, own), trial, on_host = hosts, Trial(Site(servers)), Way("host", "glibc")
    ((wanted, _),) = control.try_stages(trial, [on_host])[0].values()
    assert wanted != DENIED
    assert {way: result for way, (result, _) in own.try_stages(trial, WAYS)[0].items()} == dict.fromkeys(WAYS, wanted)
