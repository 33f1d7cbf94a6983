"""install.sh and the deploy's scripts with real apt and dnf, behind a proxy, while Consul's repository changes its key.

The hosts cannot resolve the repository's name, which only the proxy knows.
"""

import hashlib
import shutil
from dataclasses import dataclass, replace

import pytest

from consul_docker_host.core.run import network_environment, run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.snippets.installer import Download, package_installer
from consul_docker_host.snippets.programs import SCRIPTS
from consul_docker_host.testbed.distributions import Family
from consul_docker_host.testbed.images import base_image, derived_image, prepare, system_recipe
from consul_docker_host.testbed.rpm import rpm_image
from pyinfra_deploy.remote import script
from tests.repository.site import fingerprints
from tests.support.documented import block_with
from tests.support.first_boot.archives import NAME, write_certificate
from tests.support.first_boot.consul_rpm import write_rpm_archive
from tests.support.first_boot.seed import trusting
from tests.support.first_boot.web import serving
from tests.support.programs.consul_archive import DEFAULT_LABEL, write_archive
from tests.support.proxy import proxy_to
from tests.unit.kit import copy_checkout, plan_of

pytestmark = [pytest.mark.runs_on("debian-12", "debian-13", "rpm-12"), pytest.mark.long]

URL = f"https://{NAME}/consul"
AWKWARD = "hid@den#1"
KEYRING = {True: "/usr/share/keyrings/hashicorp-archive-keyring.gpg", False: "/etc/pki/rpm-gpg/hashicorp"}
WITH_GPG = "apt-get update; apt-get install --yes --no-install-recommends gpg ca-certificates"
APT = """
rm -rf /etc/apt/sources.list /etc/apt/sources.list.d/* /var/lib/apt/lists/* /etc/apt/preferences.d/*
echo 'Acquire::http::Proxy "http://me:{password}@{proxy}";' >/etc/apt/apt.conf.d/99proxy
"""
DNF = """
rm -f /usr/bin/apt-get /etc/yum.repos.d/* /etc/os-release
printf 'ID=fedora\\nVERSION_ID=43\\n' >/etc/os-release
mkdir -p /etc/dnf/vars && echo 43 >/etc/dnf/vars/releasever
printf '%s\\n' '[main]' proxy=http://{proxy} proxy_username=me 'proxy_password={password}' >/etc/dnf/dnf.conf
"""
STAND_INS = "ln -s /bin/false /usr/local/bin/docker; ln -s /bin/true /usr/local/bin/consul-docker-host"
SPEC = "Name: small\nVersion: 1\nRelease: 1\nSummary: -\nLicense: -\nBuildArch: noarch\n%description\n%files\n"
CONTROL = "Package: small\nVersion: 1\nArchitecture: all\nMaintainer: -\nDescription: -\n"


def write_packages(www, scratch):
    """Write an empty package in both formats, which install.sh downloads in place of ours."""
    (scratch / "DEBIAN").mkdir(parents=True)
    (scratch / "DEBIAN/control").write_text(CONTROL)
    run(["dpkg-deb", "-Zgzip", "--build", str(scratch), str(www / "small.deb")])
    (scratch / "small.spec").write_text(SPEC)
    macros = (f"_topdir {scratch}", f"_dbpath {scratch}", f"_rpmdir {www}", "_build_name_fmt small.rpm")
    run(["rpmbuild", "-bb", "--quiet", *(f"--define={each}" for each in macros), str(scratch / "small.spec")])
    files = {kind: www / f"small.{kind}" for kind in ("deb", "rpm")}
    return {
        kind: Download(name=file.name, sha256=hashlib.sha256(file.read_bytes()).hexdigest())
        for kind, file in files.items()
    }


@dataclass(frozen=True)
class Site:
    """The repository, signed by the key "old" or "new", and the proxy that leads to it."""

    folder: object
    proxy: object
    keys: dict
    plan: object
    downloads: dict

    def sign_with(self, name, *, serves=""):
        """Serve the repository as that key has signed it, with the key file of ``serves``."""
        link = self.folder / "www/consul"
        link.unlink(missing_ok=True)
        link.symlink_to(self.folder / name)
        shutil.copy(self.folder / f"{serves or name}.asc", link / "gpg")
        for path in link.rglob("*"):
            path.touch()

    def install(self, host, *pinned):
        """Run an install.sh that pins these keys."""
        keys = tuple(self.keys[name] for name in pinned)
        plan = replace(self.plan, consul_mirror=URL, consul_key_fingerprint=keys, package_url=f"https://{NAME}/")
        host.put("/root/install.sh", package_installer(plan, SCRIPTS, self.downloads))
        done = host.run("sh /root/install.sh", seconds=300, check=False)
        assert "hid" not in done.output
        return done

    def deploy(self, host, name, *pinned, more=()):
        """Run a script of the deploy."""
        keys = " ".join(self.keys[each] for each in pinned)
        return host.run(script.command(name, URL, URL, keys, *more), seconds=120, check=False)


@pytest.fixture(scope="module")
def site(lab, distribution, tmp_path_factory):
    folder, keys = tmp_path_factory.mktemp("site"), {}
    (folder / "www").mkdir()
    for name in ("old", "new"):
        (folder / name).mkdir()
        write_archive(folder / name, folder / f"{name}-home", distribution.suite, DEFAULT_LABEL)
        if distribution.family is Family.RPM:
            write_rpm_archive(folder / name, folder / f"{name}-home", DEFAULT_LABEL)
        shutil.copy(folder / name / "gpg", folder / f"{name}.asc")
        (keys[name],) = fingerprints(folder / f"{name}-home")
    write_certificate(folder)
    plan, downloads = plan_of(copy_checkout(folder / "checkout")), write_packages(folder / "www", folder / "small")
    lab.network.reload()
    gateway = lab.network.attrs["IPAM"]["Config"][0]["Gateway"]
    with serving(folder, gateway), proxy_to(gateway) as proxy:
        proxy.login = f"me:{AWKWARD}"
        yield Site(folder, proxy, keys, plan, downloads)


@pytest.fixture
def is_deb(distribution):
    return distribution.family is Family.DEB


@pytest.fixture
def host(lab, distribution, site, is_deb):
    """Give a host that install.sh has set up with the old key, which the repository has replaced since."""
    if is_deb:
        base = base_image(lab.client, system_recipe(distribution))
        network = {"network_mode": "host", "environment": network_environment()}
        image = derived_image(
            lab.client, base, "gpg", key=[WITH_GPG], change=lambda new: prepare(new, WITH_GPG), **network
        )
    else:
        image = rpm_image(lab.client, distribution)
    with lab.host(image, name=f"{distribution.name}-key") as running:
        running.run((APT if is_deb else DNF).format(password=AWKWARD, proxy=site.proxy.address) + STAND_INS)
        for path, content in trusting((site.folder / "cert.pem").read_bytes()).items():
            running.put(path, content)
        site.sign_with("old")
        done = site.install(running, "old")
        assert done.returncode == 0, done.output
        site.sign_with("new")
        yield running


def gets_updates(host, is_deb):
    """Return whether the patch loop's apt verifies the repository, or dnf its package."""
    loop = block_with(ROOT / "docs/operate/runbook.md", "before-reboot")
    (update,) = (line.strip().removeprefix("on ") for line in loop.splitlines() if "apt-get update" in line)
    command = update if is_deb else "dnf -qy --refresh reinstall consul"
    return host.run(command, seconds=120, check=False).returncode == 0


def digest(host, is_deb):
    return host.output(f"sha256sum {KEYRING[is_deb]}")


def test_install_sh_replaces_our_key_only_by_the_pinned_one(host, site, is_deb):
    before = digest(host, is_deb)
    assert not gets_updates(host, is_deb)
    site.sign_with("new", serves="old")
    refused = site.install(host, "new")
    assert (refused.returncode, digest(host, is_deb)) == (1, before)
    assert f"{URL}/gpg is not the key {site.keys['new']}" in refused.stderr
    site.sign_with("new")
    done = site.install(host, "new")
    assert done.returncode == 0, done.output
    assert gets_updates(host, is_deb)
    assert "pinned key" not in site.install(host, "new").output


def test_the_deploy_adds_a_second_pinned_key_once_it_is_served(host, site, is_deb):
    site.sign_with("old")
    assert site.deploy(host, "key-state.sh", "old", "new").output == ""
    site.sign_with("new")
    for pinned in (("old", "new"), ("new",)):
        assert site.deploy(host, "key-state.sh", *pinned).output == f"outdated {KEYRING[is_deb]}\n"
        done = site.deploy(host, "key-renew.sh", *pinned)
        assert done.returncode == 0, done.output
        assert site.deploy(host, "key-state.sh", *pinned, more=["verify"]).output == ""
        assert gets_updates(host, is_deb)


@pytest.mark.family("deb")
def test_a_key_that_apt_refuses_is_named_and_replaces_no_working_one(host, site):
    stale = site.install(host, "old")
    assert stale.returncode == 0
    assert f"{site.keys['new'][-16:]} with https://" in stale.stderr
    assert "set cloud_init.consul_key_fingerprint" in stale.stderr
    site.sign_with("old", serves="new")
    before = digest(host, is_deb=True)
    assert (site.install(host, "new").returncode, digest(host, is_deb=True)) == (1, before)


@pytest.mark.family("deb")
@pytest.mark.parametrize(
    ("name", "source"),
    [
        ("hashicorp.list", f"deb [arch=amd64,arm64 signed-by={KEYRING[True]}] {URL} $VERSION_CODENAME main"),
        (
            "own.sources",
            f"Types: deb\nURIs: {URL}/\nSuites: $VERSION_CODENAME\nComponents: main\nSigned-By: /etc/own.asc",
        ),
        ("own.list", f"deb {URL} $VERSION_CODENAME main"),
    ],
    ids=["guide", "deb822", "no-option"],
)
def test_another_source_of_apt_is_kept_and_gets_a_command_that_works(host, site, name, source):
    host.put("/etc/own.asc", (site.folder / "old.asc").read_text())
    host.run(f'. /etc/os-release; cd /etc/apt/sources.list.d; rm hashicorp.list; echo "{source}" >{name}')
    before = digest(host, is_deb=True)
    fault, remedy = site.deploy(host, "key-state.sh", "new").stdout.splitlines()
    assert fault.startswith(f"fault apt cannot verify Consul's repository: {URL} ")
    assert site.keys["new"][-16:] in fault
    command = remedy.removeprefix("remedy ")
    assert f"\n  {command}\n" in site.install(host, "new").stderr
    host.run("dpkg --purge consul")
    refused = site.install(host, "new")
    assert (refused.returncode, digest(host, is_deb=True)) == (1, before)
    assert refused.stderr.endswith(f"\n  {command}\n")
    host.run(command)
    assert gets_updates(host, is_deb=True)
    assert site.install(host, "new").returncode == 0


@pytest.mark.family("deb")
def test_a_source_that_is_marked_as_trusted_needs_no_key(host, site):
    host.run("sed -i 's/signed-by=[^]]*/trusted=yes/' /etc/apt/sources.list.d/hashicorp.list")
    assert site.deploy(host, "key-state.sh", "new", more=["verify"]).output == ""


@pytest.mark.family("rpm")
def test_another_source_of_dnf_is_kept_and_gets_a_command_that_works(host, site):
    host.run("mv /etc/yum.repos.d/hashicorp.repo /etc/yum.repos.d/own.repo")
    before = digest(host, is_deb=False)
    fault, command = site.install(host, "new").stderr.splitlines()[:2]
    assert f"dnf cannot verify Consul's repository: {KEYRING[False]} of /etc/yum.repos.d/own.repo" in fault
    assert digest(host, is_deb=False) == before
    host.run(command, environment={"https_proxy": f"http://me:hid%40den%231@{site.proxy.address}"})
    assert gets_updates(host, is_deb=False)
