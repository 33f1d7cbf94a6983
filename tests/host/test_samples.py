"""Today's code reads what earlier releases have stored; tests/released/README.md tells how each sample was made."""

import hashlib
import json
import shutil
import sys
import uuid
from pathlib import Path

import hcl2
import pytest
from debian.deb822 import Packages

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.image.manifest import read_manifest
from consul_docker_host.repository.publish import Access, publish_dist
from consul_docker_host.settings.load import load_settings
from host_program import restarts, state
from host_program.applications import compose, env_file, left_data, memory, old_images, pulled_images, staging, way_back
from host_program.applications.project import Application, read_list
from host_program.cluster import acl, archive, join_token, manage, snapshot, store
from host_program.consul import admission
from host_program.consul.config import agent_config
from host_program.consul.rendering import storage
from host_program.consul.stored import identity
from host_program.dns import dnsmasq_args
from host_program.firewall import port_facts
from host_program.settings import load_host, membership
from pyinfra_deploy.facts import DATA_ID
from pyinfra_deploy.inventory import data
from pyinfra_deploy.inventory.content import content_digest, package_files
from pyinfra_deploy.planning.rollback_goal import goals_of
from pyinfra_deploy.record.history import History
from pyinfra_deploy.record.past_secrets import past_in
from pyinfra_deploy.record.revision import record_in
from pyinfra_deploy.reports.running import deploys_as_json
from pyinfra_deploy.steps import releases
from tests.host.conftest import SCRIPTS
from tests.host.consul.test_internals import agent, wait_for
from tests.support.small_deb import write_deb
from tests.unit.kit import DEFAULTS

SAMPLES = ROOT / "tests/released/samples"
NAME = "consul-docker-host"
OPENED = set()


def opens(*names):
    """Run a test for each of these samples, which it gets as ``sample``. A sample is a file or a directory."""
    OPENED.update(names)
    return pytest.mark.parametrize("sample", [SAMPLES / name for name in names], ids=names)


def with_files(host, sample):
    """Copy a sample that is laid out as on a host, and return the host as the host program sees it."""
    shutil.copytree(sample, host.root, dirs_exist_ok=True)
    return load_host(str(host.root))


def test_every_sample_has_a_test_and_a_description():
    stored = {str(path.relative_to(SAMPLES)) for path in SAMPLES.glob("*/*")}
    assert stored == OPENED
    readme = (SAMPLES.parent / "README.md").read_text()
    assert {name for name in stored if f"`{name}`" not in readme and f"`*/{Path(name).name}`" not in readme} == set()


# The builder's files.

DEFAULTS_OF = {
    "7ecead3/settings.toml": "0.1.0",
    "b12270f/settings.toml": "0.1.0",
    "a5ff597/settings.toml": "0.2.0",
    "5f246b5f/settings.toml": "0.3.0",
    "fff1f3a2/settings.toml": "0.4.0",
    "fb653f85/settings.toml": "0.5.0",
    "7ab1720e/settings.toml": "0.6.0",
    "73a5c0e0/settings.toml": "0.8.0",
    "18bb9b71/settings.toml": "0.9.0",
}


@opens(*DEFAULTS_OF)
def test_a_copy_of_the_default_settings_loads(sample):
    settings = load_settings(DEFAULTS, sample)
    assert settings.package.version == DEFAULTS_OF[f"{sample.parent.name}/{sample.name}"]
    # From 0.9.0 on, each host chooses the level that suits its cluster.
    access = "" if sample.parent.name == "18bb9b71" else "open"
    assert (settings.consul.access, settings.consul.datacenter) == (access, "dc1")


RICH = ("7ecead3", "b12270f", "a5ff597", "5f246b5f", "fff1f3a2", "fb653f85", "18bb9b71")


@opens(*(f"{commit}/rich.toml" for commit in RICH))
def test_changed_settings_keep_their_values(sample):
    """The first release has write_access = "host" in place of access = "read"."""
    settings = load_settings(DEFAULTS, sample)
    consul = settings.consul
    assert (consul.access, consul.datacenter, consul.ports.http) == ("read", "eu-west_1", 18500)
    assert (str(settings.link.address), settings.package.revision) == ("169.254.77.7", "3.el9")
    assert [(each.name, len(each.checks)) for each in settings.services] == [("redis", 2), ("Web-1", 2)]


@opens("18bb9b71/rich.toml")
def test_exceptions_from_the_safe_defaults_keep_their_values(sample):
    settings = load_settings(DEFAULTS, sample)
    assert (list(settings.package.harmless), settings.consul.open_gossip) == (["DEMO_PASSWORD"], "yes")


@opens("fb653f85/cdh.toml", "18bb9b71/cdh.toml")
def test_the_settings_of_a_new_project_load(sample):
    settings = load_settings(DEFAULTS, sample)
    assert (settings.overlay.directory, settings.consul.version) == ("files", "2.1")
    assert settings.cloud_init.install_programs


@opens("7ecead3/image.manifest.json")
def test_an_image_manifest_keeps_its_digest(sample):
    manifest = read_manifest(sample)
    assert manifest.digest == "76a750d6261f1d64b16c01a2de4fedf16346fad0800f671672bbd7f310b0f578"
    assert (manifest.inputs["suite"], manifest.packages) == ("bookworm", {f"{NAME}:all": "0.1.0 all"})
    assert manifest.files["etc/consul.d"] == "d 0755 0:0"


ARCHIVE = SAMPLES / "7ecead3/repository"


def listed_in(served, channel="stable"):
    index = served / f"apt/dists/{channel}/main/binary-all/Packages"
    entries = Packages.iter_paragraphs(index.read_text().splitlines(), use_apt_pkg=False)
    return {(each["Package"], each["Version"]): (each["Filename"], each["SHA256"]) for each in entries}


def publish(work, served, site=""):
    """Publish dist/ with the key of the served repository."""
    key = shutil.copy(served / f"{NAME}-archive-keyring.asc", work.project)
    (work.project / "cdh.toml").write_text(f'[repository]\nkey_file = "{key}"\n')
    settings = load_settings(DEFAULTS, work.project / "cdh.toml")
    access = Access(key=str(ARCHIVE / "throwaway-key.asc"), site=site)
    publish_dist(work, settings, access, channel="", with_consul=False)


@pytest.mark.needs("gpg", "gpg-agent", "gpgconf")
@opens("7ecead3/repository")
def test_a_repository_takes_a_new_package_and_keeps_its_own(sample, tmp_path):
    work = Workspace(own=tmp_path)
    shutil.unpack_archive(sample / "served.tar.gz", work.dist)
    served = work.dist / "repository"
    before = listed_in(served)
    assert len(before) == 2
    write_deb(work.dist, "1.0")
    publish(work, served)
    assert set(listed_in(served)) == {(NAME, "0.1.0"), (f"{NAME}-archive-keyring", "0.1.0"), ("bench", "1.0")}
    for package, (path, digest) in before.items():
        assert listed_in(served)[package] == (path, digest)
        assert hashlib.sha256((served / "apt" / path).read_bytes()).hexdigest() == digest


@pytest.mark.needs("gpg", "gpg-agent", "gpgconf", "rsync")
@opens("18bb9b71/site.tar.gz")
def test_a_site_keeps_its_promoted_version_and_does_not_take_the_withdrawn_one(sample, tmp_path):
    work, site = Workspace(own=tmp_path), tmp_path / "site"
    shutil.unpack_archive(sample, tmp_path)
    work.dist.mkdir()
    for version in ("1.1", "1.2"):
        write_deb(work.dist, version)
    publish(work, site, str(site))
    assert set(listed_in(site)) == {("bench", "1.0"), ("bench", "1.2")}
    assert set(listed_in(site, "testing")) == {("bench", "1.0")}
    assert (site / "withdrawn.txt").read_text().split()[1:] == ["bench_1.1_all.deb"]


@opens("5f246b5f/terraform.tfstate")
def test_the_terraform_module_declares_every_resource_of_a_state(sample):
    """Terraform would destroy a resource whose address has changed."""
    declared = set()
    for path in (ROOT / "packaging/images/terraform").glob("*.tf"):
        for block in hcl2.loads(path.read_text()).get("resource", ()):
            for kind, named in block.items():
                for name, body in named.items():
                    key = int if "count" in body else str if "for_each" in body else type(None)
                    declared.add((kind.strip('"'), name.strip('"'), key))
    managed = [each for each in json.loads(sample.read_text())["resources"] if each["mode"] == "managed"]
    stored = {(each["type"], each["name"], type(one.get("index_key"))) for each in managed for one in each["instances"]}
    assert len(stored) == 10
    assert ("aws_instance", "server", int) in stored
    assert stored - declared == set()


# It runs in a process of its own, because pyinfra's reader patches the standard library.
READ_INVENTORY = """
import json, pathlib, sys
from pyinfra_deploy.request import read_inventory
print(json.dumps({host.name: host.data.dict() for host in read_inventory(pathlib.Path(sys.argv[1]))}))
"""


def hosts_in(sample, directory):
    argv = [sys.executable, "-c", READ_INVENTORY, str(shutil.copy(sample, directory / "fleet.py"))]
    environment = {"PYTHONPATH": f"{ROOT}/packaging:{ROOT}", **Workspace().bytecode}
    return json.loads(run(argv, env=environment).stdout)


@opens("7ab1720e/fleet.py.txt")
def test_an_inventory_keeps_its_hosts_and_their_data(sample, tmp_path):
    ((name, given),) = hosts_in(sample, tmp_path).items()
    assert (name, given["ssh_user"], given["cdh_role"]) == ("10.213.2.2", "root", "server")
    assert (given["cdh_secure_cluster"], given["cdh_protect"], given["cdh_applications"]) == (True, True, ["shop"])
    assert data.mistakes(name, given) == []


@opens("18bb9b71/fleet.py.txt")
def test_an_inventory_keeps_its_fleet_and_the_host_of_its_database(sample, tmp_path):
    hosts = hosts_in(sample, tmp_path)
    applications = {name: given["cdh_applications"] for name, given in hosts.items()}
    assert applications == {"10.213.2.2": ["shop"], "10.213.2.3": ["db", "shop"]}
    for name, given in hosts.items():
        assert (given["cdh_fleet"], given["cdh_install_missing"]) == ("shop-fleet", True)
        assert data.mistakes(name, given) == []


# The records of deploys. Each release has deployed 1.0.0 and then 1.1.0.

RECORDS = ("7ab1720e/releases", "6ec8ff5d/releases", "73a5c0e0/releases", "18bb9b71/releases")


def history_in(directory):
    """Return the history of a host that runs its last release, and still has every package that it has kept."""
    text, revision = (directory / "history.json").read_text(), directory / "revision.json"
    recorded = tuple(releases.releases_in(text, [each["file"] for each in json.loads(text)["releases"]]))
    record = record_in(revision.read_text() if revision.exists() else "")
    return History(family=recorded[-1].family, recorded=recorded, installed=recorded[-1], record=record)


@opens(*RECORDS)
def test_the_status_lists_the_recorded_deploys(sample):
    first, second = deploys_as_json(history_in(sample))
    suffix = "-2.el9" if sample.parent.name == "6ec8ff5d" else ""
    who = "root@vm" if sample.parent.name == "18bb9b71" else "ada@laptop"
    same = {"who": who, "result": "served", "is_kept": True, "is_rollback": False}
    assert first.items() >= {"version": f"1.0.0{suffix}", "is_installed": False, **same}.items()
    assert second.items() >= {"version": f"1.1.0{suffix}", "is_installed": True, **same}.items()
    assert "2027" < first["time"] < second["time"]


@opens(*RECORDS)
@pytest.mark.parametrize("to", ["", "1.0.0"])
def test_a_rollback_returns_to_the_kept_package_of_the_first_deploy(sample, to):
    history = history_in(sample)
    (goal,) = goals_of([{"server": history}], to)
    # Release 0.6.0 has written no revision.json.
    assert goal.is_rebuilt == (sample.parent.name == "7ab1720e")
    assert (goal.revision.build.number, goal.revision.is_accepted, goal.build.number) == ("1.1.0", True, "1.0.0")
    assert history.own_copy(goal.release(history.family)) == history.recorded[0]


@opens("6ec8ff5d/releases")
def test_a_build_that_was_stored_with_the_revision_of_its_rpm_is_still_the_installed_one(sample):
    assert json.loads((sample / "revision.json").read_text())["revision"]["build"]["number"] == "1.1.0-2.el9"
    history = history_in(sample)
    assert history.has(history.record.revision.build)
    assert [each.build.number for each in history.record.revision.accepted] == ["1.0.0", "1.1.0"]


@opens("73a5c0e0/releases")
def test_the_record_knows_where_applications_and_their_data_are(sample):
    record = history_in(sample).record
    (holding,) = record.data
    assert (holding.application, list(holding.holders), holding.is_filled) == ("db", ["s1"], True)
    first = record.revision.accepted[0]
    assert first.placement == {"s1": ("db",), "a": ("shop",), "b": ("shop",)}
    assert (first.required, first.pinned) == ({"db": (), "shop": ("API_KEY",)}, ("db", "shop"))
    assert (record.inventory, record.revision.is_sound, record.revision.shipped) == ("fleet.py", True, ("db", "shop"))


@opens("18bb9b71/releases")
def test_the_record_names_its_fleet_and_the_host_whose_id_the_data_has(sample, host):
    record = history_in(sample).record
    with_files(host, sample.with_name("database"))
    (holding,) = record.data
    assert (record.fleet, holding.application, holding.is_filled) == ("shop-fleet", "db", True)
    assert holding.holders == {"10.213.2.6": host.file(DATA_ID).text.strip()} == {"10.213.2.6": "3a4d07b6a48a7865"}


@opens("6ec8ff5d/releases")
def test_a_kept_package_has_the_recorded_content(sample):
    release = history_in(sample).recorded[0]
    package = sample / release.file
    assert hashlib.sha256(package.read_bytes()).hexdigest() == package.stem
    assert content_digest(package, "rpm") == release.digest
    built_in = json.loads(package_files(package, "rpm")[f"/{SCRIPTS}/defaults.json"])
    assert (built_in["version"], built_in["address"]) == ("1.0.0", "169.254.1.1")


@opens("73a5c0e0/secrets.json")
def test_former_secrets_are_recognised_by_their_digests(sample):
    past = past_in(sample.read_text(), json.loads(sample.read_text())["salt"])
    digests = [past.salted(hashlib.sha256(value).hexdigest()) for value in (b"secret-0", b"secret-1")]
    found = [(each.name, each.digest, each.who, each.has_served) for each in past.values]
    assert found == [("API_KEY", digest, "ada@laptop", True) for digest in digests]


# A host's settings and state.


@opens("b12270f/host", "fff1f3a2/host")
def test_the_settings_of_a_host_keep_their_values(sample, host):
    found = with_files(host, sample)
    wanted = {"ROLE": "server", "BOOTSTRAP_EXPECT": "1", "DATACENTER": "eu-1", "NODE_NAME": "kept"}
    assert (found.problems, {key: found.values[key] for key in wanted}) == ((), wanted)


@opens("b12270f/host")
def test_a_checksum_of_cksum_restarts_consul_only_after_a_change(sample, host):
    found = with_files(host, sample)
    assert not restarts.is_stale(found, restarts.consul_ours(found))
    host.write(f"run/{NAME}/consul.d/added.json", "{}")
    assert restarts.is_stale(found, restarts.consul_ours(found))


@opens("fff1f3a2/host")
def test_consul_starts_from_the_saved_rendering_while_python_is_broken(sample, host):
    found = with_files(host, sample)
    host.replace("python3", "exit 1")
    host.script("render", "consul")
    restored = storage.read(found, state.RUN).contents
    assert restored == storage.read(found, state.SAVED).contents
    config = {key: value for content in restored.values() for key, value in json.loads(content).items()}
    assert (config["datacenter"], config["node_name"], config["server"]) == ("eu-1", "kept", True)


@opens("fff1f3a2/host")
def test_scripts_read_the_saved_settings_while_python_is_broken(sample, host):
    with_files(host, sample)
    host.replace("python3", "exit 1")
    sources = f". {SCRIPTS}/shell/base.sh; . {SCRIPTS}/shell/python.sh"
    assert host.output(f'{sources}; load_config; echo "$DATACENTER $NODE_NAME"') == "eu-1 kept"


@opens("5f246b5f/host")
def test_a_server_keeps_its_membership_and_its_identity(sample, host):
    found = with_files(host, sample)
    assert (found.problems, found.member) == ((), membership.Member("server", "dc1"))
    assert (found.values["ROLE"], found.values["ACL"]) == ("server", "deny")
    assert manage.token(found) == "3e2f5316-fc6a-4c92-9a90-3d10305fd56c"
    named = [found.values[key] for key in membership.values(found.member) if key.endswith("_FILE")]
    assert [path for path in named if not host.file(path).exists] == []
    assert all(uuid.UUID(store.read(found, name).strip()) for name in acl.MEMBER_FILES)
    machine = "e0b47344de964d149dca0d9dffb19cba 02:42:0a:d5:01:03"
    assert identity.recorded(found) == identity.Identity(machine, "server", "10.213.1.3")


@opens("18bb9b71/server")
def test_a_member_keeps_the_level_keys_and_its_token(sample, host):
    found = with_files(host, sample)
    assert (found.problems, found.values["ROLE"], found.values["CONSUL_ACCESS"]) == ((), "server", "keys")
    derived = acl.keys_secret(store.read(found, membership.OPEN_TOKEN))
    assert store.read_word(found, membership.KEYS_TOKEN) == derived == "d87a10da-b37b-434f-a64b-8ab5dbc9b5ee"


@opens("18bb9b71/former-choices")
def test_a_host_keeps_the_defaults_that_an_earlier_upgrade_has_kept(sample, host):
    alone = with_files(host, sample)
    assert admission.is_kept_open(alone, agent_config.read(alone))
    assert state.DNSMASQ_EVERYWHERE.read(alone).strip() == dnsmasq_args.LEFT_OPEN
    member = with_files(host, sample.with_name("server"))
    assert member.values["CONSUL_ACCESS"] == "open"


@opens("18bb9b71/ports")
def test_the_guard_knows_the_fixed_and_the_random_port_of_an_application(sample, host):
    found = with_files(host, sample)
    ports = [(each.service, each.protocol, each.published, each.target) for each in port_facts.recorded(found)["shop"]]
    assert ports == [("web", "tcp", "", "80"), ("web", "tcp", "5432", "80")]
    seen = port_facts.last_seen(found)
    assert (seen.address, seen.chosen) == ("10.213.2.3", [["ip", "tcp", "32768"]])


@opens("5f246b5f/rotation.json")
def test_a_rotation_can_be_continued(sample, monkeypatch):
    monkeypatch.setattr(manage, "call", lambda *_: json.loads(sample.read_text()))
    rotation = acl.read_rotation(None)
    assert (rotation.is_open, rotation.expelled, rotation.absent) == (True, [], [])
    assert set(rotation.files) == {*acl.MEMBER_FILES, membership.MANAGEMENT_TOKEN, membership.GOSSIP_KEY}
    assert rotation.files[membership.GOSSIP_KEY].strip() == "CFqVwHhpXVR9v0PBSJLPNPBgnZrLUFqtsnKf6yWdGPw="
    assert len(rotation.former) == 7


# Join tokens and the backup of one cluster.


@opens("a5ff597/client.token", "a5ff597/server.token")
def test_a_join_token_leads_to_its_cluster(sample):
    token = join_token.parse(sample.read_bytes())
    assert (token.role, token.datacenter, token.domain, token.servers) == (sample.stem, "dc1", "consul", ["10.213.1.5"])
    with archive.opened(str(sample.with_name("backup.tar.gz"))) as backup:
        assert token.ports == backup.manifest.ports
        assert token.gossip_key == backup.files["cluster/gossip.key"].decode().strip()
        assert token.ca.strip() == backup.files["cluster/ca.pem"].decode().strip()


@opens("a5ff597/backup.tar.gz")
def test_a_backup_has_its_manifest_and_the_secrets(sample):
    with archive.opened(str(sample)) as backup:
        manifest = backup.manifest
        assert (manifest.node, manifest.datacenter, manifest.servers) == (
            "server",
            "dc1",
            {"server": "10.213.1.5:8300"},
        )
        secrets = (*acl.MEMBER_FILES, membership.MANAGEMENT_TOKEN, membership.CA_KEY, membership.GOSSIP_KEY)
        assert set(backup.files) >= {f"{archive.MEMBERSHIP}/{name}" for name in secrets}


@opens("a5ff597/agent.hcl")
def test_consul_gets_the_data_of_a_backup_and_its_policies_are_updated(sample, host, monkeypatch):
    with (
        agent(load_host(str(host.root)), "new", server=True, bootstrap=True) as server,
        archive.opened(str(sample.with_name("backup.tar.gz"))) as backup,
    ):
        snapshot.upload(server.api, backup.snapshot, backup.size)
        api = server.api._replace(token=backup.files["cluster/management.token"].decode().strip())
        wait_for(lambda: api.ask("acl/token/self").is_ok, "the token of the backup is refused")
        assert api.request("GET", "kv/site/motto?raw") == (200, b"kept")

        def rules():
            return [api.ask(f"acl/policy/name/{NAME}-{name}").text("Rules") for name in ("agent", "services")]

        current = [host.file(f"{acl.POLICY_FILES}/{name}.hcl").text for name in ("agent", "services")]
        assert rules()[0] == sample.read_text()
        assert not set(rules()) & set(current)
        monkeypatch.setattr(manage, "Client", lambda *_, **__: api)
        acl.update_policies(server.host)
        assert rules() == current


# An application's state.


@opens("fff1f3a2/application")
def test_a_container_keeps_its_label_and_is_not_replaced(sample, host):
    shop = Application(with_files(host, sample), "shop")
    config, (container,) = (json.loads(host.read(name)) for name in ("config.json", "container.json"))
    services = compose.describe(shop, state.APPLICATION_PREVIEW("shop"), config, {"web": container["Image"]})
    assert services["web"].digest == container["Config"]["Labels"][compose.DIGEST]
    assert shop.record().services == services


@opens("fb653f85/application")
def test_a_replaced_volume_is_remembered(sample, host):
    shop = Application(with_files(host, sample), "shop")
    assert left_data.of_application(shop) == ["the volume shop_rows"]
    assert left_data.read(shop.host) == {"shop_rows": left_data.Left("shop", "/rows", "shop", "web")}


# The paths that containers can write, the image of each version, and the secret.
MEMORIES = {
    "fb653f85/application": (None, ["app", "app"], "pa$s"),
    "73a5c0e0/application": (["/srv/uploads"], ["web:1", "web:2"], "second"),
}


@opens(*MEMORIES)
def test_an_application_keeps_its_memory_and_its_secrets(sample, host):
    shop = Application(with_files(host, sample), "shop")
    known = memory.read(shop)
    writable, images, password = MEMORIES[f"{sample.parent.name}/{sample.name}"]
    assert known._writable == writable
    assert known.labels["web"][2] == shop.record().services["web"].digest
    assert [image for _, has_served, idents in known.versions if has_served for image in idents] == images
    secrets = env_file.entries(host.file(shop.secrets).text)
    assert [(each.name, each.value) for each in secrets] == [("PASSWORD", password)]


@opens("18bb9b71/database")
def test_a_database_keeps_its_storage_and_the_label_of_its_container(sample, host):
    db = Application(with_files(host, sample), "db")
    known = memory.read(db)
    assert [tuple(each) for each in known.storage] == [("postgres", "db_data", "/var/lib/postgresql/data", True)]
    label = "92614ef179813d21049c0bc8deb2725e06b7ed66c0620e06e3bcf78c88241b7e"
    assert known.labels["postgres"][2] == db.record().services["postgres"].digest == label


@opens("18bb9b71/database")
def test_a_host_knows_the_release_that_has_served_and_the_image_that_was_pulled_for_it(sample, host):
    found = with_files(host, sample)
    last = {name: memory.read(Application(found, name)).versions[-1] for name in ("db", "shop")}
    assert old_images._former_release(found) == {name: key for name, (key, _, _) in last.items()}
    ((_, name, ident),) = pulled_images.read(found)
    assert (name, last["shop"][2]) == ("registry.example.com/shop:1", {name: ident})


@opens("18bb9b71/interrupted")
def test_an_interrupted_update_is_completed(sample, host):
    shop = Application(with_files(host, sample), "shop")
    pages = Path(shop.host.path(shop.directory), "pages")
    assert {each.name: each.read_text() for each in pages.iterdir()} == {"a": "2\n", "b": "1\n"}
    staging.settle(shop)
    assert {each.name: each.read_text() for each in pages.iterdir()} == dict.fromkeys("abc", "2\n")
    assert list(read_list(shop.host.path(shop.copied))) == ["compose.yaml", "pages/a", "pages/b", "pages/c"]
    assert not state.APPLICATION_STAGED("shop").exists(shop.host)


@opens("18bb9b71/interrupted")
def test_a_version_that_has_not_served_keeps_its_way_back(sample, host):
    found = with_files(host, sample)
    upgraded = found._replace(built_in=found.built_in._replace(version="1.1.0"))
    back = way_back.find(Application(upgraded, "shop"))
    assert (back.version, back.command) == ("1.0.0", f"apt-get install --allow-downgrades {NAME}=1.0.0")
