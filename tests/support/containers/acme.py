"""A certificate authority: Debian's Pebble, and BIND for the domain whose ownership it validates."""

import json
from contextlib import contextmanager
from dataclasses import dataclass

from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import Recipe, base_image, temporary_container
from tests.support.containers.application import DEBIAN

PARTS = Recipe(name="acme-parts", suite=DEBIAN.suite, include=("bind9", "curl", "openssl", "pebble"))
PEBBLE = {
    "listenAddress": "0.0.0.0:14000",
    "managementListenAddress": "127.0.0.1:15000",
    "certificate": "/srv/api.crt",
    "privateKey": "/srv/api.key",
    "httpPort": 80,
    "tlsPort": 443,
}
# BIND asks no other server.
NAMED = """options { directory "/srv"; recursion no; notify no; dnssec-validation no; listen-on-v6 { none; }; };
include "/srv/acme.key";
zone "example.com" { type primary; file "zone"; allow-update { key acme; }; };
"""
ZONE = "$TTL 1\n@ SOA ns admin 1 60 60 60 1\n@ NS ns\nns A {own}\nshop A {shop}\n"
START = """set -e
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=acme \
    -addext subjectAltName=IP:$OWN,IP:127.0.0.1 -keyout /srv/api.key -out /srv/api.crt
tsig-keygen acme >/srv/acme.key
setsid named -g -c /srv/named.conf </dev/null >/srv/named.log 2>&1 &
export PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 PEBBLE_AUTHZREUSE=0
setsid pebble -config /srv/pebble.json -dnsserver 127.0.0.1:53 </dev/null >/srv/pebble.log 2>&1 &
"""
ROOT = "curl -sSf --cacert /srv/api.crt https://127.0.0.1:15000/roots/0"


@dataclass(frozen=True)
class Authority:
    """``api_certificate`` is that of its own HTTPS, and ``root`` signs what it issues."""

    address: str
    api_certificate: bytes
    root: bytes
    update_secret: str

    @property
    def directory(self):
        """The URL at which an ACME client begins."""
        return f"https://{self.address}:14000/dir"


@contextmanager
def running_authority(lab, shop_address):
    """Give an authority for which shop.example.com has this address."""
    with temporary_container(lab.client, base_image(lab.client, PARTS), network_mode=lab.network.name) as container:
        machine = Host(container=container, name="acme")
        own = machine.output("hostname -i")
        machine.put("/srv/pebble.json", json.dumps({"pebble": PEBBLE}))
        machine.put("/srv/named.conf", NAMED)
        machine.put("/srv/zone", ZONE.format(own=own, shop=shop_address))
        machine.run(START, environment={"OWN": own})
        machine.wait_until(f"grep -q 'all zones loaded' /srv/named.log && {ROOT}", 30)
        secret = machine.output("cat /srv/acme.key").split('"')[3]
        yield Authority(own, machine.output_bytes("cat /srv/api.crt"), machine.output_bytes(ROOT), secret)
        print(machine.output("tail -n 40 /srv/pebble.log /srv/named.log"))
