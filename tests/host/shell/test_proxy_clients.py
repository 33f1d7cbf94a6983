"""With the variables that a host gets, real clients send Consul's names past an HTTP proxy, and all others to it."""

import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from host_program.health.checks import environment
from host_program.settings import load_host
from tests.host.conftest import FakeHost, copy_tree, render

pytestmark = pytest.mark.slow

EXEMPT = ("web.service.acme", "web.service.sd.example", "web.service.former")
PROXIED = ("web.notacme", "www.example", "acme.example")
LOOPBACK = "import socket; real = socket.getaddrinfo; socket.getaddrinfo = lambda _, *more: real('127.0.0.1', *more)"
FETCH = "import sys, urllib.request; print(urllib.request.urlopen(sys.argv[1]).read().decode())"
CLIENTS = {"curl": "curl -s --resolve '*:{port}:127.0.0.1'", "python": f'python3 -c "{LOOPBACK}; {FETCH}"'}


class Handler(BaseHTTPRequestHandler):
    """Both the proxy and the service: only a proxy gets the complete URL."""

    def do_GET(self):
        """Say which of the two was asked."""
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"direct\n" if self.path == "/" else b"proxy\n")


@pytest.fixture(scope="module")
def port():
    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever).start()
        yield server.server_port
        server.shutdown()


@pytest.fixture(scope="module")
def tree(tmp_path_factory):
    return render(tmp_path_factory.mktemp("domains") / "tree", '[consul]\ndomain = "acme"\nalt_domain = "sd.example"\n')


@pytest.fixture
def host(tree, tmp_path, port):
    """Give a host with a proxy, whose Consul has a further domain in its own configuration."""
    copy_tree(tree, tmp_path / "root")
    host = FakeHost(root=tmp_path / "root", fakes=tmp_path)
    servers = "server=/former/127.0.0.1#8601\nserver=/10.in-addr.arpa/127.0.0.1#8601\n# nameserver 192.0.2.1\n"
    host.write("var/lib/consul-docker-host/consul.servers", servers)
    host.write("etc/environment", f"http_proxy=http://127.0.0.1:{port}\n")
    return host


@pytest.mark.needs("curl")
@pytest.mark.parametrize("client", CLIENTS)
@pytest.mark.parametrize("source", ["environment", "profile"])
def test_only_the_names_of_consul_bypass_the_proxy(host, port, client, source):
    lines = ["set -a; . etc/environment; set +a"]
    if source == "environment":
        host.script("environment", "apply")
    else:
        profile = host.read("etc/profile.d/consul-docker-host.sh")
        lines.append(profile.replace("/usr/lib/", "usr/lib/").replace("/var/lib/", "var/lib/"))
    lines += [f"{CLIENTS[client].format(port=port)} http://{name}:{port}/" for name in (*EXEMPT, *PROXIED)]

    assert host.run("\n".join(lines)).stdout.split() == ["direct"] * len(EXEMPT) + ["proxy"] * len(PROXIED)


def test_check_asks_for_what_apply_adds(host):
    loaded = load_host(str(host.root))
    missing = ",".join(environment.missing_in(loaded, "/etc/environment"))
    assert missing == "169.254.1.1,.acme,.sd.example,.former"

    host.script("environment", "apply")

    assert f"\nno_proxy={missing}\n" in host.read("etc/environment")
    assert environment.probe_proxies(loaded) == ()


def test_a_parent_domain_is_an_exception_but_a_wildcard_is_none(host):
    host.write("etc/environment", "http_proxy=x\nno_proxy=169.254.1.1,*.acme,.example,former\n")
    assert environment.missing_in(load_host(str(host.root)), "/etc/environment") == [".acme"]
