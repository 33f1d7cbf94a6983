"""The tutorial's team follows "Serve HTTPS" with Pebble in place of Let's Encrypt, on one proxy and then on two."""

import re

import pytest

from tests.install.shop_site import DEPLOY, site, step_with
from tests.support.containers import application
from tests.support.containers.acme import running_authority
from tests.support.containers.application import GUIDE

pytestmark = [
    pytest.mark.only_on("debian-13"),
    pytest.mark.sequence,
    pytest.mark.long,
    pytest.mark.timeout(1200),
    pytest.mark.needs("micromamba"),
]
__all__ = ["site"]  # pytest finds the fixture here

DOMAIN = "shop.example.com"
RELEASE = f"cdh build\n{DEPLOY}\n"
VISIT = step_with("curl -sS https://", GUIDE)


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


def edit_inventory(site, former, new):
    """Make an edit that the guide describes in words."""
    inventory = site.project / "fleet.py"
    assert inventory.read_text().count(former) == 1
    inventory.write_text(inventory.read_text().replace(former, new))


def wait_for_certificate(site, proxy):
    """Wait until a visitor reads the first order, and return the certificate's serial number."""
    try:
        proxy.wait_until(lambda: visit(site, proxy).stdout.strip() == VISIT.output.strip(), 90)
    finally:
        print(visit(site, proxy).output, proxy.run("docker logs proxy-traefik-1", check=False).output)
    return re.search(r"Serial Number:(\S+)", visit(site, proxy, options="--write-out %{certs}").stdout)[1]


def test_a_visitor_gets_the_shop_with_a_certificate_of_the_authority(site, authority):
    block = step_with("mkdir proxy", GUIDE).block
    site.shell(re.sub(r"(?<=caServer: ).*", authority.directory, block))
    with site.requests("proxy") as failed:
        edit_inventory(site, '"ssh_user"', '"cdh_tag_labels": ["traefik."], "ssh_user"')
        edit_inventory(site, '"cdh_applications": []', '"cdh_applications": ["proxy"]')
        site.release_with(step_with("compose.override.yaml", GUIDE).block + RELEASE)
    assert failed == []
    assert wait_for_certificate(site, site.server)


def test_plain_http_is_redirected_and_another_name_gets_no_certificate(site):
    redirected = visit(site, site.server, f"curl -s http://{DOMAIN}/orders/1", "--write-out ' %{redirect_url}'")
    assert redirected.stdout.split()[-1] == f"https://{DOMAIN}/orders/1"
    assert visit(site, site.server, "curl -sS https://db.example.com/").returncode == 60


def test_a_second_proxy_gets_its_own_certificate_by_dns_and_the_first_keeps_its_own(site, authority):
    first = wait_for_certificate(site, site.server)
    (variables,) = re.findall(r"```text\n(RFC2136.*?)```", GUIDE.read_text(), re.DOTALL)
    variables = variables.replace("ns.example.com", authority.address).replace("=SECRET", f"={authority.update_secret}")
    (site.project / "secrets/proxy.env").touch(mode=0o600)
    (site.project / "secrets/proxy.env").write_text(variables)
    # Only BIND knows the domain.
    local = f'rfc2136, resolvers: ["{authority.address}:53"], propagation: {{disableChecks: true}}}}'
    edit_inventory(site, '{"db": ', '{"proxy": "secrets/proxy.env", "db": ')
    edit_inventory(site, '["shop"]', '["proxy", "shop"]')
    site.release_with(step_with("dnsChallenge", GUIDE).block.replace("rfc2136}", local) + RELEASE)
    assert wait_for_certificate(site, site.web) != first
    assert wait_for_certificate(site, site.server) == first
    assert not [text for text in site.printed if authority.update_secret in text]
