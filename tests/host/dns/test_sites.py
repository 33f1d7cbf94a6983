"""The quick rows of the table of sites, with the real dnsmasq and glibc; tests/install/test_sites.py has all."""

import itertools
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.host.dns.site_kit import WAYS, enter_stage, resolve, running_site
from tests.support.sites import BEHAVIOURS, MANAGERS, OPTIONS, QUICK, find_faults, list_sites


@pytest.mark.needs("root", "bind9-dnsutils")
@pytest.mark.parametrize("site", QUICK, ids=str)
def test_outside_names_resolve_as_without_the_package(tmp_path, site):
    with running_site(tmp_path, site) as (cluster, trial), ThreadPoolExecutor() as pool:
        names = {way: trial.name(way) for way in WAYS}
        for stage in trial.stages:
            enter_stage(cluster, trial, stage)
            control = pool.submit(resolve, cluster, "control", {way: names[way] for way in WAYS[:2]})
            own = resolve(cluster, "own", names)
            assert list(find_faults(site, control.result(), own)) == [], stage


def test_the_table_has_each_pair_of_values():
    def pairs(values):
        return set(itertools.combinations(values, 2))

    def values(servers, options, manager):
        return [len(servers), *enumerate(servers), options, manager]

    rows = [each for count in (1, 2, 3) for each in itertools.product(BEHAVIOURS, repeat=count)]
    wanted = {pair for row in itertools.product(rows, OPTIONS, MANAGERS) for pair in pairs(values(*row))}
    found = {pair for site in list_sites() for pair in pairs(values(site.servers.split(), *site[1:]))}
    assert wanted - found == set()
