"""The installers' downloads with real curl and apt, from a site that only a proxy reaches."""

import functools
import http.server
import shutil
import socket
import ssl
import threading

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.snippets.programs import SCRIPTS, parts
from pyinfra_deploy.remote import script
from tests.support.apt_root import AptRoot
from tests.support.first_boot.web import Handler
from tests.support.proxy import proxy_to
from tests.unit.kit import fake_program, path_with

pytestmark = pytest.mark.needs("curl", "openssl")

AWKWARD = "hid@d:en#1?2 ^&$'"
GET = 'get "$1" retry=0 || fail "$(reason)"; cat "$tmp/in"'


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    """Give the certificate, the ports of HTTP and HTTPS, and a port that refuses connections."""
    folder = tmp_path_factory.mktemp("site")
    (folder / "file").write_text("content")
    request = "openssl req -x509 -newkey ed25519 -nodes -subj /CN=site -addext subjectAltName=IP:127.0.0.1"
    run([*request.split(), "-out", "cert.pem", "-keyout", "key.pem"], cwd=folder)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "cert.pem", folder / "key.pem")
    server = functools.partial(http.server.ThreadingHTTPServer, ("127.0.0.1", 0))
    handler = functools.partial(Handler, directory=str(folder))
    with server(handler) as plain, server(handler) as secure, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        secure.socket = context.wrap_socket(secure.socket, server_side=True)
        for each in (plain, secure):
            threading.Thread(target=each.serve_forever, args=(0.02,), daemon=True).start()
        yield folder / "cert.pem", plain.server_port, secure.server_port, closed.getsockname()[1]
        plain.shutdown()
        secure.shutdown()


@pytest.fixture
def proxy(site):
    with proxy_to("127.0.0.1", *site[1:3]) as running:
        yield running


@pytest.fixture
def get(tmp_path, site, proxy):
    """Give a function that downloads with these settings, in which PROXY and DEAD stand for addresses."""
    certificate, _, _, closed = site
    for name in ("curl", "sed", "awk", "grep", "od", "cut", "apt-config"):
        fake_program(tmp_path / "bin", name, f'echo "$*" >>{tmp_path}/commands; exec {shutil.which(name)} "$@"')
    (tmp_path / "root.conf").write_text(f'Dir::Etc "{tmp_path}/etc/apt";\n')
    for name in ("apt/apt.conf.d", "dnf"):
        (tmp_path / "etc" / name).mkdir(parents=True)

    def filled(text):
        return text.replace("PROXY", proxy.address).replace("DEAD", f"127.0.0.1:{closed}")

    def download(family, settings="", *, url="https://DEAD/file", logins="", **variables):
        (tmp_path / "etc/apt/apt.conf").write_text(filled(settings))
        (tmp_path / "etc/apt/auth.conf").write_text(filled(logins))
        (tmp_path / "etc/dnf/dnf.conf").write_text(f"[main]\n{filled(settings)}\n")
        text = parts(SCRIPTS, "common", "get", family).replace("/etc/", f"{tmp_path}/etc/") + GET
        environment = {name: filled(value) for name, value in variables.items()}
        environment |= {"APT_CONFIG": f"{tmp_path}/root.conf", "CURL_CA_BUNDLE": str(certificate)}
        done = run(
            ["sh", "-c", text, "sh", filled(url)], env=environment | {"PATH": path_with(tmp_path / "bin")}, check=False
        )
        assert "hid" not in done.output + (tmp_path / "commands").read_text()
        return done.output.replace(proxy.address, "PROXY").replace(f"127.0.0.1:{closed}", "DEAD")

    return download


@pytest.mark.parametrize("scheme", ["http", "https"])
@pytest.mark.parametrize(
    ("family", "settings"),
    [
        ("deb", 'Acquire::http::Proxy "http://PROXY/";'),
        ("deb", 'Acquire { http { proxy "http://PROXY"; }; };'),
        ("deb", 'Acquire::http::Proxy "http://PROXY"; Acquire::https::Proxy::other.example "DIRECT";'),
        ("deb", 'Acquire::http::Proxy "http://DEAD"; Acquire::http::Proxy::127.0.0.1 "http://PROXY";'),
        ("rpm", "proxy=http://PROXY"),
        ("rpm", "#proxy=http://DEAD\nproxy = http://PROXY/\n[other]\nproxy=_none_"),
    ],
)
def test_the_package_manager_s_proxy_is_used(get, family, settings, scheme):
    assert get(family, settings, url=f"{scheme}://DEAD/file") == "content"


def test_apt_s_proxy_for_https_overrides_that_for_http(get):
    assert get("deb", 'Acquire::http::Proxy "http://DEAD"; Acquire::https::Proxy "http://PROXY";') == "content"


@pytest.mark.needs("root")
def test_apt_s_script_chooses_the_proxy(get, proxy, tmp_path):
    fake_program(tmp_path, "detect", f"echo http://{proxy.address}")
    settings = f'APT::Sandbox::User "root"; Acquire::https::Proxy-Auto-Detect "{tmp_path}/detect";'
    assert get("deb", settings) == "content"


@pytest.mark.parametrize("name", ["https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY"])
def test_the_environment_takes_precedence(get, name):
    assert get("deb", 'Acquire::http::Proxy "http://DEAD";', **{name: "http://PROXY"}) == "content"


@pytest.mark.parametrize("name", ["http_proxy", "HTTP_PROXY"])
def test_a_proxy_for_http_alone_also_serves_https(get, name):
    assert get("deb", **{name: "http://PROXY"}) == "content"


@pytest.mark.parametrize(
    ("family", "settings", "variables"),
    [
        ("deb", "", {}),
        ("deb", 'Acquire::http::Proxy "http://PROXY"; Acquire::https::Proxy "DIRECT";', {}),
        ("deb", 'Acquire::http::Proxy "http://PROXY"; Acquire::https::Proxy "false";', {}),
        ("deb", 'Acquire::https::Proxy "None";', {"http_proxy": "http://PROXY"}),
        ("deb", 'Acquire::http::Proxy "http://PROXY"; Acquire::http::Proxy::127.0.0.1 "DIRECT";', {}),
        ("deb", 'Acquire::http::Proxy "http://PROXY";', {"no_proxy": "a.example,127.0.0.1"}),
        ("rpm", "", {"https_proxy": "http://PROXY", "NO_PROXY": "127.0.0.1"}),
        ("rpm", "proxy=_none_\nproxy_username=me", {}),
    ],
)
def test_a_failure_without_a_proxy_says_so(get, proxy, family, settings, variables):
    assert get(family, settings, **variables).startswith("consul-docker-host: (proxy: none): curl: (7) ")
    assert proxy.requests == []


@pytest.mark.parametrize(
    ("family", "settings", "logins", "password"),
    [
        ("deb", f'Acquire::http::Proxy "http://me:{AWKWARD}@PROXY";', "", AWKWARD),
        ("deb", 'Acquire::http::Proxy "http://me:hid%2Fd%40en@PROXY";', "", "hid/d@en"),
        (
            "deb",
            'Acquire::http::Proxy "http://PROXY/";',
            "machine http://PROXY\nlogin me password hid/%41@",
            "hid/%41@",
        ),
        ("rpm", f"proxy=http://PROXY\nproxy_username=me\nproxy_password={AWKWARD}/%41\\c", "", f"{AWKWARD}/%41\\c"),
        ("rpm", "proxy=http://me:hid%40den@PROXY", "", "hid@den"),
    ],
)
def test_a_password_reaches_only_the_proxy(get, proxy, family, settings, logins, password):
    proxy.login = f"me:{password}"
    assert get(family, settings, logins=logins) == "content"
    proxy.login = "me:another"
    refused = get(family, settings, logins=logins)
    assert "(proxy: 'PROXY" in refused
    assert "407" in refused


@pytest.mark.parametrize("password", ["hid den", "hid/hid", "hid@hid", "hid\\nhid'hid"])
def test_a_malformed_proxy_is_named_without_its_password(get, proxy, password):
    proxy.login = "me:another"
    assert "(proxy: 'PROXY'" in get("deb", https_proxy=f"http://me:{password}@PROXY")


def test_a_site_that_the_package_manager_s_proxy_refuses_is_reached_directly(get, proxy, site):
    proxy.login = "only:packages"
    assert get("deb", 'Acquire::http::Proxy "http://PROXY";', url=f"https://127.0.0.1:{site[2]}/file") == "content"


@pytest.mark.parametrize("is_set", [True, False])
@pytest.mark.parametrize(
    "text",
    [parts(SCRIPTS, "common", "deb") + "refresh", script.text_of("managers.sh") + "unlocked apt-get update"],
    ids=["installer", "deploy"],
)
def test_a_failed_download_of_apt_names_its_proxy(tmp_path, site, proxy, text, is_set):
    host, url = AptRoot(tmp_path), f"http://127.0.0.1:{site[3]}"
    (tmp_path / "etc/apt/sources.list.d/own.list").write_text(f"deb {url}/debian ./\n")
    setting = f'Acquire::http::Proxy "http://me:hidden@{proxy.address}";' if is_set else ""
    (tmp_path / "etc/apt/apt.conf").write_text(f'Acquire::Retries "0"; {setting}\n')
    proxy.login = "me:another"
    output = host.run(text, check=False).output
    assert f"a download from {url} has failed (proxy: {proxy.address if is_set else 'none'})\n" in output
    assert "hidden" not in output
