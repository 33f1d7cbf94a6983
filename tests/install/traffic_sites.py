"""The hosts of traffic_kit.py with the package, and with the article's set-up, as the benchmarks compare them."""

from contextlib import contextmanager

import yaml

from tests.install import article
from tests.install.traffic_kit import COMPOSE, NAMES, SLOW, TAGS, WITH_ORDINARY, Site, bare_hosts
from tests.support import members
from tests.support.containers import application
from tests.support.documented import written_file


def guide_compose():
    """Return the Compose file with all of Traefik's labels in the guide as its tags."""
    labels = yaml.safe_load(written_file(application.GUIDE, "shop/compose.yaml"))["services"]["web"]["labels"]
    tags = (f"{name}={str(value).replace('True', 'true')}" for name, value in labels.items() if "traefik." in name)
    return COMPOSE.replace(TAGS, ",".join(tags))


@contextmanager
def own_site(lab, upstream, settled, installer):
    """Give a cluster of `init` and `join`."""
    with (
        members.fresh_hosts(lab, application.settled_with(lab, "docker", installer), upstream, *NAMES[:3]) as first,
        members.fresh_hosts(lab, settled, upstream, *NAMES[3:]) as others,
    ):
        site = Site(*first, *others, compose=guide_compose() + SLOW, targets=WITH_ORDINARY)
        members.form(site.servers, [site.client, site.consumer])
        yield site


@contextmanager
def peer_site(lab, ready, installer, registrator):
    """Give a cluster that is set up as in the article."""
    with bare_hosts(lab, ready, installer, article.RESOLV_CONF) as hosts:
        drain, undrain = f"{article.MAINT} -enable && sleep 5", f"{article.MAINT} -disable"
        site = Site(*hosts, drain=drain, undrain=undrain, compose=COMPOSE + SLOW, targets=WITH_ORDINARY)
        for name in NAMES:
            article.set_up(getattr(site, name), site.servers)
        for host in (site.client, site.server):
            article.start_registrator(host, registrator)
        yield site
