"""The scripts of Terraform's instances, against moto, which verifies signatures and the actions of the role's policy.

moto lacks the hook's actions, so the test adds them. The metadata service and the host's command are stand-ins.
"""

import base64
import grp
import hashlib
import http.server
import importlib.util
import json
import os
import socketserver
import string
import sys
import threading
import time
from types import SimpleNamespace

import pytest
from moto.autoscaling.exceptions import ValidationError
from moto.autoscaling.responses import AutoScalingResponse
from moto.core import enable_iam_authentication
from moto.core.responses import EmptyResult
from moto.s3.exceptions import S3ClientError
from moto.s3.responses import S3Response

from consul_docker_host.core.workspace import ROOT
from tests.image.local_aws import REGION, aws, call
from tests.unit.kit import fake_program

__all__ = ["aws"]  # pytest finds fixtures here

FOLDER = ROOT / "packaging" / "images" / "terraform"
PARAMETER, KEY = "/consul/gossip-key", "A" * 43 + "="
CLIENT = [PARAMETER, "--hook", "check"]
# Each call of check uses up one line of `reports`, but the last.
COMMAND = """#!/bin/sh
cd "${0%/*}"
[ "$1" != config ] || exec cat config
echo "$*" >>calls
[ "$1" != join ] || cat >given
[ ! -e "$1.fails" ] || exit 1
[ "$1" != init ] || mkdir -p cluster
[ "$1" != token ] || echo "secret of $*"
[ "$1" = check ] || exit 0
read -r code report <reports
[ "$(wc -l <reports)" = 1 ] || sed -i 1d reports
[ "$code" != hangs ] || exec sleep 30
echo "$report"
exit "$code"
"""


def report(state, code, **applications):
    links = [{"name": "joined", "state": state, "text": f"is {state}"}]
    links += [{"name": "application", "state": each, "text": f"{name}: {each}"} for name, each in applications.items()]
    return f"{code} {json.dumps({'ok': state in {'ok', 'warn'}, 'state': state, 'links': links})}"


OK, WARN, STARTING, BROKEN = report("ok", 0), report("warn", 1), report("starting", 1), report("broken", 2)


class Metadata(http.server.BaseHTTPRequestHandler):
    """IMDSv2 with the values of its server."""

    def do_PUT(self):
        """Give a token."""
        self.answer(self.headers["X-aws-ec2-metadata-token-ttl-seconds"] and "token")

    def do_GET(self):
        """Give a value for the token."""
        value = self.server.values.get(self.path.removeprefix("/latest/meta-data/"))
        self.answer(self.headers["X-aws-ec2-metadata-token"] == "token" and value)

    def answer(self, text):
        """Send a text, or a refusal."""
        self.send_response(200 if text else 404)
        self.end_headers()
        self.wfile.write((text or "").encode())


def load_script(name):
    spec = importlib.util.spec_from_file_location(name, FOLDER / f"{name}.py")
    script = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(script)
    return script


def role_credentials(*policies):
    role = call("iam", "create_role", RoleName=policies[0], AssumeRolePolicyDocument="{}")["Role"]
    for name in policies:
        template = string.Template((FOLDER / f"{name}.json.tftpl").read_text())
        values = {"parameter": "*", "parameters": '"*"', "groups": "*", "bucket": "arn:aws:s3:::kept", "prefix": "shop"}
        call(
            "iam", "put_role_policy", RoleName=policies[0], PolicyName=name, PolicyDocument=template.substitute(values)
        )
    given = call("sts", "assume_role", RoleArn=role["Arn"], RoleSessionName="host")["Credentials"]
    return {
        "AccessKeyId": given["AccessKeyId"],
        "SecretAccessKey": given["SecretAccessKey"],
        "Token": given["SessionToken"],
    }


@pytest.fixture
def instance(aws, monkeypatch, tmp_path):
    """Give an instance: `boot` runs the script, and `results` has what the hook was told."""
    script = load_script("join")
    monkeypatch.setitem(sys.modules, "join", script)
    script.SETTINGS, script.KEY_FILE = tmp_path / "settings", tmp_path / "secrets" / "gossip.key"
    script.GROUP, script.PAUSE_SECONDS = grp.getgrgid(os.getgid()).gr_name, 0.05
    (tmp_path / "consul-docker-host").write_text(COMMAND)
    (tmp_path / "consul-docker-host").chmod(0o755)
    (tmp_path / "config").write_text('{"faults": []}')
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    call("ssm", "put_parameter", Name=PARAMETER, Type="SecureString", Value=KEY)
    found = SimpleNamespace(script=script, results=[], refusals=0, beats=[], credentials=role_credentials("policy"))

    def complete_lifecycle_action(response):
        if found.refusals:
            found.refusals -= 1
            raise ValidationError("No active Lifecycle Action found with instance ID i-1")
        names = ("AutoScalingGroupName", "LifecycleHookName", "InstanceId")
        assert [response._get_param(name) for name in names] == ["docker", "check", "i-1"]
        found.results.append(response._get_param("LifecycleActionResult"))
        return EmptyResult()

    def heartbeat(response):
        found.beats.append(response._get_param("LifecycleHookName"))
        return EmptyResult()

    monkeypatch.setattr(AutoScalingResponse, "complete_lifecycle_action", complete_lifecycle_action, raising=False)
    monkeypatch.setattr(AutoScalingResponse, "record_lifecycle_action_heartbeat", heartbeat, raising=False)

    def boot(arguments, *reports, timeout=60, main=script.main, identity="i-1"):
        script.STEP_SECONDS = script.WAIT_SECONDS = timeout
        (tmp_path / "reports").write_text("".join(f"{line}\n" for line in reports))
        server.values = {
            "instance-id": identity,
            "placement/region": REGION,
            "tags/instance/aws:autoscaling:groupName": "docker",
            "iam/security-credentials/": "host",
            "iam/security-credentials/host": json.dumps(found.credentials),
        }
        with enable_iam_authentication():
            return main(arguments)

    found.boot = boot
    with socketserver.TCPServer(("127.0.0.1", 0), Metadata) as server:
        monkeypatch.setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", f"http://127.0.0.1:{server.server_address[1]}")
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield found
        server.shutdown()


@pytest.mark.parametrize("reports", [[OK], [WARN], [STARTING, BROKEN, OK]], ids=["ok", "warn", "late"])
def test_a_healthy_host_enters_service(instance, reports, tmp_path, capfd):
    assert instance.boot(CLIENT, *reports) == 0
    assert instance.results == ["CONTINUE"]
    assert (tmp_path / "calls").read_text().splitlines() == ["apply", *["check --json"] * len(reports)]
    key = instance.script.KEY_FILE
    assert (key.read_text(), key.stat().st_mode & 0o037) == (f"{KEY}\n", 0)
    assert instance.script.SETTINGS.read_text().splitlines() == [
        "ROLE=client",
        f"GOSSIP_KEY_FILE={key}",
        'RETRY_JOIN="provider=aws tag_key=consul tag_value=server"',
    ]
    assert KEY not in "".join(capfd.readouterr())


@pytest.mark.parametrize(
    ("last", "reason"),
    [(BROKEN, "joined: is broken"), (STARTING, "joined: is starting"), ("hangs", "timed out"), ("3", "Expecting")],
    ids=["broken", "starting", "hangs", "no-report"],
)
def test_any_other_host_is_abandoned(instance, last, reason, capfd):
    assert instance.boot(CLIENT, last, timeout=1.5) == 1
    assert instance.results == ["ABANDON"]
    assert reason in capfd.readouterr().err


@pytest.mark.parametrize(
    ("wanted", "last", "reason"),
    [
        (["shop"], OK, "does not run shop"),
        (["shop", "blog"], report("ok", 0, shop="ok"), "does not run blog"),
        (["shop"], report("warn", 1, shop="warn"), "application: shop: warn"),
        ([], report("warn", 1, shop="ok", blog="warn"), "application: blog: warn"),
    ],
    ids=["no-line", "one-of-two", "warn", "not-named"],
)
def test_a_host_whose_application_does_not_serve_is_abandoned(instance, wanted, last, reason, capfd):
    assert instance.boot([*CLIENT, *(f"--application={name}" for name in wanted)], last, timeout=1.5) == 1
    assert instance.results == ["ABANDON"]
    assert reason in capfd.readouterr().err


def test_a_slow_application_keeps_the_hook_waiting(instance):
    instance.script.HEARTBEAT_SECONDS, instance.script.PAUSE_SECONDS = 0.05, 0.5
    reports = [report("starting", 1, shop="starting")] * 8 + [report("warn", 1, shop="ok")]
    assert instance.boot([*CLIENT, "--application=shop"], *reports) == 0
    assert (instance.results, instance.beats[:2]) == (["CONTINUE"], ["check", "check"])


def test_a_key_that_an_older_package_lacks_is_removed(instance, tmp_path, capfd):
    faults = [f'/etc/default/consul-docker-host:9: "{key}" is not a known key' for key in ("DISPOSABLE", "TYPO")]
    (tmp_path / "config").write_text(json.dumps({"faults": faults}))
    assert instance.boot(CLIENT, OK) == 0
    assert (tmp_path / "calls").read_text().splitlines()[:2] == ["unset --no-apply DISPOSABLE", "apply"]
    assert "too old for DISPOSABLE" in capfd.readouterr().err


def test_a_host_without_its_key_is_abandoned_and_does_not_join(instance, capfd):
    assert instance.boot(["/missing", "--hook", "check"], OK, timeout=0.2) == 1
    assert instance.results == ["ABANDON"]
    assert not instance.script.SETTINGS.exists()
    assert "ParameterNotFound" in capfd.readouterr().err


def test_a_host_waits_until_its_hook_is_active(instance):
    instance.refusals = 2
    assert instance.boot(CLIENT, OK) == 0
    assert (instance.results, instance.refusals) == (["CONTINUE"], 0)


def test_a_server_has_no_hook(instance):
    assert instance.boot([PARAMETER, "--servers", "3"], OK) == 0
    assert instance.results == []
    assert instance.script.SETTINGS.read_text().startswith("ROLE=server\nBOOTSTRAP_EXPECT=3\n")


def test_a_wrong_signature_is_refused(instance):
    instance.credentials["SecretAccessKey"] = "another"
    with pytest.raises(OSError, match="SignatureDoesNotMatch"):
        instance.boot(CLIENT, OK, timeout=0.2)
    assert instance.results == []


@pytest.fixture
def secrets(instance, tmp_path):
    """Give a function that boots with these secrets; the command that follows copies the settings to `joined`."""
    script = load_script("application_secrets")
    script.SECRETS = tmp_path / "applications"
    instance.script.SETTINGS.write_text(f"APPLICATIONS=shop\n{script.POSTPONED}")
    call("ssm", "put_parameter", Name="/shop/env", Type="SecureString", Value="PASSWORD='s\u00e9same$1'")
    command = ["check", "cp", "--force", str(instance.script.SETTINGS), str(tmp_path / "joined")]
    return lambda *named, timeout=60: instance.boot(
        [*(f"--secret={each}" for each in named), *command], main=script.main, timeout=timeout
    )


def test_applications_start_only_with_their_secrets(instance, secrets, monkeypatch, tmp_path, capfd):
    call("ssm", "put_parameter", Name="/shop/env", Type="SecureString", Value="PASSWORD=newest\n", Overwrite=True)
    (tmp_path / "applications").mkdir()
    (tmp_path / "applications" / "shop.env").write_text("of the cloud-config")
    read, faults = instance.script.read, [OSError("no credentials yet")]

    def read_later(name):
        if faults:
            raise faults.pop()
        return read(name)

    monkeypatch.setattr(instance.script, "read", read_later)
    assert secrets("shop=/shop/env:1", "blog=/shop/env") == 0
    files = {each.name: (each.read_text(), each.stat().st_mode & 0o777) for each in tmp_path.glob("applications/*")}
    assert files == {"shop.env": ("PASSWORD='s\u00e9same$1'\n", 0o600), "blog.env": ("PASSWORD=newest\n", 0o600)}
    assert ((tmp_path / "joined").read_text(), instance.results) == ("APPLICATIONS=shop\n", [])
    assert "PASSWORD" not in "".join(capfd.readouterr())


def test_a_host_without_a_secret_is_abandoned_and_starts_nothing(instance, secrets, tmp_path, capfd):
    assert secrets("shop=/shop/env", "blog=/missing", timeout=0.2) == 1
    assert (instance.results, (tmp_path / "joined").exists()) == (["ABANDON"], False)
    assert instance.script.SETTINGS.read_text().endswith("APPLICATIONS=none\n")
    said = "".join(capfd.readouterr())
    assert "cannot read the secrets of blog from /missing" in said
    assert "ParameterNotFound" in said
    assert "PASSWORD" not in said


@pytest.fixture
def member(instance, monkeypatch, tmp_path):
    script = load_script("member")
    monkeypatch.setitem(sys.modules, "member", script)
    script.MEMBERSHIP = tmp_path / "cluster"
    fake_program(tmp_path, "journalctl", "echo the last attempt")
    return script


def test_only_the_first_server_ever_starts_a_cluster(instance, member, tmp_path, capfd):
    instance.credentials = role_credentials("server-policy")
    assert instance.boot(["/tokens", "server"], OK, main=member.main) == 0
    settings, *calls = (tmp_path / "calls").read_text().splitlines()
    command = f"python3 {FOLDER}/member.py /tokens server --print-token"
    assert settings == f"set JOIN_TOKEN_COMMAND={command} RETRY_JOIN=provider=aws tag_key=consul tag_value=server"
    assert calls == ["init", "token --server --ttl never", "token --ttl never", "check --json"]
    assert "secret of" not in "".join(capfd.readouterr())
    for role, token in (("server", "token --server"), ("client", "token")):
        assert call("ssm", "get_parameter", Name=f"/tokens/{role}")["Parameter"]["Type"] == "SecureString"
        assert instance.boot(["/tokens", role, "--print-token"], main=member.main) == 0
        assert capfd.readouterr().out == f"secret of {token} --ttl never\n"

    # The same instance with a new disk, and one that replaces it before or after it has stored the tokens.
    for identity, lost in (("i-1", []), ("i-2", []), ("i-2", ["/tokens/client"])):
        (tmp_path / "calls").unlink()
        for name in lost:
            call("ssm", "delete_parameter", Name=name)
        assert instance.boot(["/tokens", "server"], OK, main=member.main, identity=identity) == 0
        assert (tmp_path / "calls").read_text().splitlines() == [settings, "check --json"]


def test_a_docker_host_enters_service_only_as_a_member(instance, member, capfd):
    client = ["/tokens", "client", "--hook", "check"]
    assert instance.boot(["/tokens", "client", "--print-token"], main=member.main) == 1
    assert "ParameterNotFound" in capfd.readouterr().err
    assert instance.boot(client, OK, main=member.main, timeout=0.2) == 1
    assert "it has not joined:\nthe last attempt" in capfd.readouterr().err
    member.MEMBERSHIP.mkdir()
    assert instance.boot(client, OK, main=member.main) == 0
    assert instance.results == ["ABANDON", "CONTINUE"]


def test_a_host_that_has_joined_just_before_a_rotation_takes_the_new_token(instance, member, monkeypatch, tmp_path):
    tokens = iter(["old", "old", "new", "new"])
    monkeypatch.setattr(member, "read", lambda _: next(tokens))
    member.MEMBERSHIP.mkdir()
    assert instance.boot(["/tokens", "client", "--tag=shop-server"], BROKEN, BROKEN, OK, main=member.main) == 0
    settings, *calls = (tmp_path / "calls").read_text().splitlines()
    assert settings.endswith(" tag_value=shop-server")
    assert calls == ["check --json", "join -", "check --json", "check --json"]
    assert (tmp_path / "given").read_text() == "new"


@pytest.fixture
def consul_ec2(instance, member):
    """Give a function that runs the command on a server."""
    del member
    instance.credentials, script = role_credentials("server-policy", "backup-policy"), load_script("server")
    call("s3", "create_bucket", Bucket="kept", CreateBucketConfiguration={"LocationConstraint": REGION})
    return lambda *words, place="kept/shop": instance.boot(["/tokens", place, *words], main=script.main, timeout=5)


def stored_token(role):
    return call("ssm", "get_parameter", Name=f"/tokens/{role}", WithDecryption=True)["Parameter"]["Value"]


def test_one_command_begins_a_rotation_and_stores_both_tokens(consul_ec2, tmp_path, capfd):
    assert (consul_ec2("rotate"), (tmp_path / "calls").exists()) == (1, False)
    call("ssm", "put_parameter", Name="/tokens/server", Type="SecureString", Value="old")
    (tmp_path / "rotate.fails").touch()
    assert (consul_ec2("rotate"), stored_token("server")) == (1, "old")
    assert "no host can join until: consul-ec2 rotate" in capfd.readouterr().err

    (tmp_path / "rotate.fails").unlink()
    assert consul_ec2("rotate", "--expel", "web-3") == consul_ec2("renew") == 0
    assert (tmp_path / "calls").read_text().splitlines()[1] == "rotate --expel=web-3"
    assert stored_token("client") == "secret of token --ttl never"
    assert stored_token("server") == (tmp_path / "given").read_text() == "secret of token --server --ttl never"
    assert "secret of" not in "".join(capfd.readouterr())


def test_backups_are_uploaded_listed_by_age_and_fetched(consul_ec2, monkeypatch, tmp_path, capfd):
    monkeypatch.setenv("MOTO_S3_DEFAULT_MAX_KEYS", "1")
    call("s3", "put_object", Bucket="kept", Key="shop-2/other.tar.gz", Body=b"other")
    for name in ("b.tar.gz", "a.tar.gz"):
        (tmp_path / name).write_bytes(b"\x1f\x8b" + name.encode())
        assert consul_ec2("upload", str(tmp_path / name)) == 0
        time.sleep(1.1)  # S3 counts in seconds
    capfd.readouterr()
    assert (consul_ec2("backups"), capfd.readouterr().out) == (0, "b.tar.gz\na.tar.gz\n")
    copy = tmp_path / "copy"
    assert consul_ec2("fetch", "a.tar.gz", str(copy)) == 0
    assert consul_ec2("fetch", "b.tar.gz", str(copy)) == 1
    assert (copy.read_bytes(), copy.stat().st_mode & 0o777) == (b"\x1f\x8ba.tar.gz", 0o600)
    for name, place, reason in (
        ("", "kept/shop", "see consul-ec2 backups"),
        ("c.tar.gz", "kept/shop", "NoSuchKey"),
        ("other.tar.gz", "kept/shop-2", "AccessDenied"),
        ("a.tar.gz", "", "set backup_bucket"),
    ):
        assert consul_ec2("fetch", name, str(tmp_path / "none"), place=place) == 1
        assert (reason in capfd.readouterr().err, (tmp_path / "none").exists()) == (True, False), reason


def test_a_backup_reaches_a_bucket_with_object_lock(consul_ec2, monkeypatch, tmp_path):
    """S3 refuses an upload without a checksum if the bucket has a default retention. moto checks only some of that."""
    original, content = S3Response.put_object, b"\x1f\x8bbackup"

    def put_object(response):
        signed = response.headers["Authorization"].partition("SignedHeaders=")[2].partition(",")[0].split(";")
        if "content-md5" not in signed:
            raise S3ClientError("InvalidRequest", "Content-MD5 is required with Object Lock")
        if base64.b64decode(response.headers["Content-MD5"]) != hashlib.md5(content, usedforsecurity=False).digest():
            raise S3ClientError("BadDigest", "Content-MD5 does not match")
        return original(response)

    monkeypatch.setattr(S3Response, "put_object", put_object)
    call("s3", "put_bucket_versioning", Bucket="kept", VersioningConfiguration={"Status": "Enabled"})
    lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}}
    call("s3", "put_object_lock_configuration", Bucket="kept", ObjectLockConfiguration=lock)
    (tmp_path / "a.tar.gz").write_bytes(content)
    assert consul_ec2("upload", str(tmp_path / "a.tar.gz")) == 0
    assert consul_ec2("fetch", "a.tar.gz", str(tmp_path / "copy")) == 0
    assert (tmp_path / "copy").read_bytes() == content
