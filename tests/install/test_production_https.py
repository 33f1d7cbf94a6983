"""The tutorial's team follows "Serve HTTPS" with Pebble in place of Let's Encrypt, on one proxy and then on two."""

import re

import pytest

from tests.install.shop_site import DEPLOY, PRODUCTION, site, step_with
from tests.support.containers import application
from tests.support.containers.acme import running_authority

pytestmark = [
    pytest.mark.only_on("debian-13"),
    pytest.mark.sequence,
    pytest.mark.long,
    pytest.mark.timeout(1200),
    pytest.mark.needs("micromamba"),
]
__all__ = ["site"]  # pytest finds the fixture here

DOMAIN = "shop.example.com"
VISIT = step_with("curl -sS https://", PRODUCTION)


@pytest.fixture(scope="module")
def authority(lab, site):
    site.shell(DEPLOY)
    site.open_shop()
    with running_authority(lab, site.server.address()) as running:
        for host in (site.server, site.web):
            application.load_traefik(host, {"etc/ssl/certs/ca-certificates.crt": running.api_certificate})
        site.engine.put("/root/root.crt", running.root)
        yield running


def visit(site, proxy, command=VISIT.block, options=""):
    """Run curl on a machine outside of the cluster, which finds the domain at this proxy."""
    own = f"curl --max-time 10 --cacert /root/root.crt --connect-to ::{proxy.address()}: {options}"
    return site.engine.run(command.replace("curl", own), check=False)


def wait_for_certificate(site, proxy):
    """Wait until a visitor reads the first order, and return the certificate's serial number."""
    try:
        proxy.wait_until(lambda: visit(site, proxy).stdout.strip() == VISIT.output.strip(), 90)
    finally:
        print(visit(site, proxy).output, proxy.run("docker logs proxy-traefik-1", check=False).output)
    return re.search(r"Serial Number:(\S+)", visit(site, proxy, options="--write-out %{certs}").stdout)[1]


def test_a_visitor_gets_the_shop_with_a_certificate_of_the_authority(site, authority):
    block = step_with("mkdir proxy", PRODUCTION).block
    site.shell(re.sub(r"(?<=caServer: ).*", authority.directory, block))
    with site.requests("proxy") as failed:
        site.release_with(step_with("compose.override.yaml", PRODUCTION).block)
    assert failed == []
    assert wait_for_certificate(site, site.server)


def test_plain_http_is_redirected_and_another_name_gets_no_certificate(site):
    redirected = visit(site, site.server, f"curl -s http://{DOMAIN}/orders/1", "--write-out ' %{redirect_url}'")
    assert redirected.stdout.split()[-1] == f"https://{DOMAIN}/orders/1"
    assert visit(site, site.server, "curl -sS https://db.example.com/").returncode == 60


def test_a_second_proxy_gets_its_own_certificate_by_dns_and_the_first_keeps_its_own(site, authority):
    first = wait_for_certificate(site, site.server)
    (variables,) = re.findall(r"```text\n(RFC2136.*?)```", PRODUCTION.read_text(), re.DOTALL)
    variables = variables.replace("ns.example.com", authority.address).replace("=SECRET", f"={authority.update_secret}")
    (site.project / "secrets/proxy.env").touch(mode=0o600)
    (site.project / "secrets/proxy.env").write_text(variables)
    # Only BIND knows the domain.
    local = f'rfc2136, resolvers: ["{authority.address}:53"], propagation: {{disableChecks: true}}}}'
    site.release_with(step_with("dnsChallenge", PRODUCTION).block.replace("rfc2136}", local))
    assert wait_for_certificate(site, site.web) != first
    assert wait_for_certificate(site, site.server) == first
    assert not [text for text in site.printed if authority.update_secret in text]
