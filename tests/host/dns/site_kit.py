"""A site's name servers, the package's dnsmasq and its forwarder in one network namespace."""

import contextlib
import json
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

from host_program.dns.dnsmasq_args import RETRY
from tests.host.dns_cluster import OURS, make_cluster, wait_until
from tests.support.programs import look_up, site_servers
from tests.support.sites import Site, Trial, Way

WAYS = [Way("host", "glibc"), Way("host", "cookies"), Way("host", "glibc", "tcp")]


@contextlib.contextmanager
def running_site(directory, site: Site):
    """Give the cluster, in which no agent runs, and the trial at its first stage."""
    trial = Trial(site)
    with make_cluster(directory) as cluster:
        subprocess.run([*cluster.enter, "ip", "route", "add", "local", "10.53.0.0/16", "dev", "lo"], check=True)
        cluster.start("site", sys.executable, site_servers.__file__, str(directory / "away"), *trial.arguments)
        enter_stage(cluster, trial, trial.stages[0])
        wait_until((directory / "site.log").read_text, "the site's servers")
        # The package adds this option only after it has tested the real dnsmasq.
        cluster.start_dnsmasq(f"{RETRY.removeprefix('--')}\n")
        yield cluster, trial


def enter_stage(cluster, trial, stage):
    """Give the host the stage's servers, and do what the resolver's unit does if they are others than before."""
    away, control, text = cluster.directory / "away", cluster.directory / "control", stage.lines + trial.options
    away.touch() if stage.is_away else away.unlink(missing_ok=True)
    if control.exists() and control.read_text() == text:
        return
    control.write_text(text)
    # As Docker writes it with --dns. Without further servers, no client can make up for a fault.
    (cluster.directory / "own").write_text(f"nameserver {OURS}\n{trial.options}")
    cluster.host.write("etc/resolv.conf", text)
    before = cluster.host.read("run/consul-docker-host/forwarded")
    cluster.host.script("resolver", "apply")
    # Without systemd, the package cannot send this signal.
    if "dnsmasq" in cluster.processes and cluster.host.read("run/consul-docker-host/forwarded") != before:
        cluster.processes["dnsmasq"].send_signal(1)


def resolve(cluster, file, names):
    """Resolve a name in each way at once, with the file "control" or "own" as resolv.conf."""

    def run(way):
        mount = f'mount --bind {cluster.directory / file} /etc/resolv.conf && exec "$@"'
        options = ["env", "RES_OPTIONS=use-vc"] if way.protocol == "tcp" else []
        program = [*options, sys.executable, "-IS", look_up.__file__, "", f"{way.client}={names[way]}"]
        argv = [*cluster.enter, "unshare", "--mount", "sh", "-c", mount, "sh", *program]
        (result,) = json.loads(subprocess.run(argv, check=True, capture_output=True).stdout).values()
        return tuple(result)

    with ThreadPoolExecutor(len(names)) as pool:
        return dict(zip(names, pool.map(run, names), strict=True))
