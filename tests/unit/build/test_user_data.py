"""build.cloud-init with --host, --user-data and --from, as a user types it."""

import json

import pytest

from consul_docker_host.build.user_data import read_order
from consul_docker_host.core.errors import BuildError
from consul_docker_host.settings.load import project_settings
from tests.support.programs.cloud_init import read_yaml
from tests.unit.kit import inv, walk

SETTINGS = "/etc/default/consul-docker-host"


def written(work) -> dict:
    return read_yaml((work.dist / "cloud-init/user-data.yaml").read_text())


def test_all_mistakes_are_reported_at_once(shared_work, tmp_path):
    with pytest.raises(BuildError) as raised:
        read_order(project_settings(shared_work), snippet="package", pairs=["ROLL=server"], file=str(tmp_path / "a"))
    assert str(raised.value).splitlines()[::2] == [
        "--from package: cloud_init.package_url is empty",
        "--host ROLL: unknown key",
        f"--user-data {tmp_path}/a: No such file or directory",
    ]


def test_a_host_s_settings_need_a_snippet_to_start_from(shared_work):
    with pytest.raises(BuildError, match="--host and --user-data need --from") as raised:
        read_order(project_settings(shared_work), snippet="", pairs=["ROLE=client"], file="")
    assert "add --from repository or --from package" in str(raised.value)


@pytest.mark.parametrize("snippet", ["standalone", "inline"])
@pytest.mark.parametrize("pair", ["ROLE=server", "RETRY_JOIN=10.0.0.1"])
def test_a_server_or_peers_need_a_gossip_key_or_open_gossip(shared_work, snippet, pair):
    settings = project_settings(shared_work)
    with pytest.raises(BuildError, match="needs a gossip key"):
        read_order(settings, snippet=snippet, pairs=[pair], file="")
    for other in ("GOSSIP_KEY_FILE=/etc/key", "OPEN_GOSSIP=yes"):
        assert len(read_order(settings, snippet=snippet, pairs=[pair, other], file="").host) == 2


def test_standalone_refuses_a_settings_file_that_it_would_not_read(shared_work, tmp_path):
    (tmp_path / "a").write_text(f"#cloud-config\nwrite_files: [{{path: {SETTINGS}}}]\n")
    with pytest.raises(BuildError, match="which a standalone host does not read"):
        read_order(project_settings(shared_work), snippet="standalone", pairs=[], file=str(tmp_path / "a"))


@pytest.mark.long
def test_standalone_gets_the_host_s_settings_at_build_time(work):
    (work.root / "my.yaml").write_text("#cloud-config\nruncmd: [docker ps]\n")
    done = inv(
        work,
        "build.cloud-init",
        "--from=standalone",
        "--host",
        "RETRY_JOIN=10.0.0.9",
        "--host=NODE_NAME=a",
        "--host=OPEN_GOSSIP=yes",
        "--user-data=my.yaml",
        "--set=registrator.image=a/b:1",
    )
    assert done.returncode == 0, done.output
    assert done.stdout.endswith("fits every cloud\n")
    assert done.stdout.count("registrator.image has no digest") == 1
    config = written(work)
    (host,) = [json.loads(file["content"]) for file in config["write_files"] if file["path"].endswith("/host.json")]
    assert (host["retry_join"], host["node_name"], config["runcmd"][-1]) == (["10.0.0.9"], "a", "docker ps")
    refused = inv(work, "build.cloud-init", "--from=standalone", "--host", "DNS_LISTEN=all")
    assert refused.returncode == 1
    assert "needs the package" in refused.stderr
    container = inv(work, "build.cloud-init", "--from=standalone-dnf", "--set=consul.run=container")
    assert '--from standalone-dnf: consul.run = "container" needs the package' in container.stderr
    assert written(work) == config


@pytest.mark.long
def test_a_signature_is_written_only_on_request_and_only_for_the_owner(work):
    signed = "--set=cloud_init.package_url=https://a.example/c?sig=Zq9Zq9"
    early = inv(work, "build.cloud-init", "--from=package", signed)
    assert "has no package of these settings" in early.stderr
    built = inv(work, "build", "--backend=nfpm", signed)
    assert [path.name for path in walk(work.dist) if b"Zq9Zq9" in path.read_bytes()] == []
    assert "build.cloud-init --from package" in " ".join(built.stdout.split())
    assert [(work.dist / name).exists() for name in ("install.sh", "cloud-init/package.yaml")] == [True, False]
    done = inv(work, "build.cloud-init", "--from=package", "--host=ROLE=client", "--json", signed)
    assert (built.returncode, done.returncode) == (0, 0), built.output + done.output
    assert json.loads(done.stdout)["artefacts"][-1]["path"] == str(work.dist / "cloud-init/user-data.yaml")
    contents = [file["content"] for file in written(work)["write_files"]]
    assert contents == ["https://a.example/c/?sig=Zq9Zq9\n", "ROLE=client\n"]
    assert "Zq9" not in built.output + done.output
    files = [path for folder in (work.dist, work.build) for path in walk(folder) if b"Zq9Zq9" in path.read_bytes()]
    modes = {path.name: path.stat().st_mode & 0o777 for path in files}
    assert modes == {"user-data.yaml": 0o600}

    packages = [line for line in (work.dist / "SHA256SUMS").read_text().splitlines() if line.endswith(("deb", "rpm"))]
    assert all(line.split()[0] in str(written(work)["runcmd"]) for line in packages)
    assert inv(work, "build", "--backend=nfpm", "--set=cloud_init.install_programs=true").returncode == 0
    assert len(packages) == 2
    assert set(packages) < set((work.dist / "SHA256SUMS").read_text().splitlines()), "the packages are the same"
    assert inv(work, "build.cloud-init", "--from=package", signed).returncode == 0
    later = inv(work, "build", "--backend=nfpm", "--version=9.0.0", signed)
    assert "user-data.yaml is from an earlier build" in later.stderr
