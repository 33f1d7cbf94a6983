"""AMIs against moto, a stand-in of AWS on the loopback: every block arrives, the image is registered, no half is left.

The way to the real AWS differs by its address and its credentials alone; both come from the SDK's own variables.
"""

import json
import re
import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import boto3
import pytest
from botocore.client import BaseClient
from botocore.exceptions import ClientError
from moto.core.base_backend import BackendDict
from moto.server import ThreadedMotoServer

from consul_docker_host.commands import image as commands
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.image import ami as amis
from consul_docker_host.image.ami import BLOCK, make_ami, open_session, plan, read_ami
from tests.unit.kit import inv

pytestmark = pytest.mark.long

REGION = "eu-central-1"
FULL = (0, 3, 4, 7)
ACCOUNT = "111122223333"
# What AWS checks beside a call's own action, by parameter (its page "IAM permissions for EBS direct APIs").
IMPLIED = {
    "Tags": {"ec2:CreateTags"},
    "TagSpecifications": {"ec2:CreateTags"},
    "KmsKeyArn": {
        *("kms:CreateGrant", "kms:DescribeKey", "kms:Encrypt", "kms:Decrypt", "kms:ReEncryptFrom", "kms:ReEncryptTo"),
        *("kms:GenerateDataKey", "kms:GenerateDataKeyWithoutPlaintext"),
    },
}


@pytest.fixture
def image(tmp_path: Path) -> Path:
    """Give a raw image of eight blocks, four of them empty, and its manifest."""
    path = tmp_path / "host-0.1.0-bookworm-amd64.raw"
    data = bytearray(8 * BLOCK)
    for index in FULL:
        data[index * BLOCK + 600 : index * BLOCK + 700] = bytes([index + 1]) * 100
    data[512:520] = b"EFI PART"
    path.write_bytes(data)
    inputs = {"architecture": "amd64", "suite": "bookworm", "boots": "UEFI"}
    path.with_name(path.name + ".manifest.json").write_text(json.dumps({"inputs": inputs, "digest": "d" * 64}))
    return path


@pytest.fixture
def aws(monkeypatch: pytest.MonkeyPatch) -> Iterator[Any]:
    """Give EC2's client of the stand-in, which the environment leads to."""
    server = ThreadedMotoServer(ip_address="127.0.0.1", port=0, verbose=False)
    server.start()
    host, port = server.get_host_and_port()
    for name, value in (
        ("AWS_ENDPOINT_URL", f"http://{host}:{port}"),
        ("AWS_ACCESS_KEY_ID", "test"),
        ("AWS_SECRET_ACCESS_KEY", "test"),
        ("AWS_DEFAULT_REGION", REGION),
        ("AWS_EC2_METADATA_DISABLED", "true"),
    ):
        monkeypatch.setenv(name, value)
    for name in ("http_proxy", "https_proxy", "HTTP_PROXY", "HTTPS_PROXY"):
        monkeypatch.delenv(name, raising=False)
    client = boto3.client("ec2")
    # It keeps what an earlier test has made.
    BackendDict.reset()
    yield client
    client.close()
    server.stop()


class Calls:
    """The calls that the SDK makes, by IAM's action; ``answers`` replaces those that moto cannot give."""

    def __init__(self):
        self.made, self.answers = {}, {}

    def deny(self, *actions):
        """Refuse these actions, as IAM does."""
        for action in actions:
            self.answers[action] = ClientError({"Error": {"Code": "UnauthorizedOperation"}}, action)


@pytest.fixture
def calls(aws, monkeypatch):
    seen, real = Calls(), BaseClient._make_api_call

    def make_call(client, operation, parameters):
        action = f"{client.meta.service_model.service_name}:{operation}"
        seen.made[action] = parameters
        answer = seen.answers.get(action)
        if isinstance(answer, Exception):
            raise answer
        return answer or real(client, operation, parameters)

    monkeypatch.setattr(BaseClient, "_make_api_call", make_call)
    return seen


@pytest.fixture
def key(aws):
    """Give the ARN of a key of the account's own, whose alias is alias/images."""
    kms = boto3.client("kms")
    arn = kms.create_key()["KeyMetadata"]["Arn"]
    kms.create_alias(AliasName="alias/images", TargetKeyId=arn)
    kms.close()
    return arn


def encrypt_by_default(calls, key):
    calls.answers["ec2:GetEbsEncryptionByDefault"] = {"EbsEncryptionByDefault": True}
    calls.answers["ec2:GetEbsDefaultKmsKeyId"] = {"KmsKeyId": key}


def own_images(ec2: Any) -> list[Any]:
    return list(ec2.describe_images(Owners=["self"])["Images"])


def test_every_block_also_one_of_zeros_is_in_the_snapshot_and_the_image_is_registered(
    image: Path, aws: Any, capsys: pytest.CaptureFixture[str]
) -> None:
    wanted = read_ami(image, "")
    made = make_ami(wanted, open_session(""))
    (found,) = own_images(aws)
    assert (found["ImageId"], found["Name"]) == (made, f"host-0.1.0-bookworm-amd64-{'d' * 12}")
    snapshot = re.findall(r"snap-\w+", capsys.readouterr().out)[0]
    ebs = boto3.client("ebs")
    listed = ebs.list_snapshot_blocks(SnapshotId=snapshot)["Blocks"]
    assert sorted(block["BlockIndex"] for block in listed) == list(range(8))
    data = image.read_bytes()
    for block in listed:
        index, token = block["BlockIndex"], block["BlockToken"]
        held = ebs.get_snapshot_block(SnapshotId=snapshot, BlockIndex=index, BlockToken=token)["BlockData"].read()
        assert held == data[index * BLOCK : (index + 1) * BLOCK]
    ebs.close()


def test_the_registration_asks_for_tokens_ena_and_uefi(image: Path) -> None:
    told = read_ami(image, "").registration("snap-1")
    assert (told["ImdsSupport"], told["EnaSupport"], told["BootMode"]) == ("v2.0", True, "uefi")
    assert {tag["Key"] for tag in told["TagSpecifications"][0]["Tags"]} >= {"Name", "consul-docker-host:content"}


def test_a_snapshot_that_becomes_no_image_is_deleted(image: Path, aws: Any, calls: Calls) -> None:
    before = {each["SnapshotId"] for each in aws.describe_snapshots(OwnerIds=["self"])["Snapshots"]}
    calls.deny("ec2:RegisterImage")
    with pytest.raises(BuildError, match=r"(?s)AWS: .*RegisterImage.*\n  credentials with these rights"):
        make_ami(read_ami(image, ""), open_session(""))
    assert {each["SnapshotId"] for each in aws.describe_snapshots(OwnerIds=["self"])["Snapshots"]} == before
    assert own_images(aws) == []


def test_a_failed_deletion_does_not_hide_the_first_error(image, calls, capsys):
    calls.deny("ec2:RegisterImage", "ec2:DeleteSnapshot")
    with pytest.raises(BuildError, match="calling the ec2:RegisterImage operation"):
        make_ami(read_ami(image, ""), open_session(""))
    snapshot = calls.made["ec2:DeleteSnapshot"]["SnapshotId"]
    assert f"run: aws ec2 delete-snapshot --region {REGION} --snapshot-id {snapshot}" in capsys.readouterr().err


def test_the_ami_has_the_tags_the_key_and_the_accounts_and_the_last_line_starts_it(image, aws, key, calls, capsys):
    commands.make_ami(image=str(image), tags=["team=a,Name=b", "c="], kms_key="alias/images", share_with=ACCOUNT)
    (found,) = own_images(aws)
    started = calls.made["ebs:StartSnapshot"]
    assert (started["Encrypted"], started["KmsKeyArn"]) == (True, key)
    # moto drops the tags of a registration.
    for tags in (calls.made["ec2:RegisterImage"]["TagSpecifications"][0]["Tags"], started["Tags"]):
        assert {tag["Key"]: tag["Value"] for tag in tags}.items() >= {"team": "a", "Name": "b", "c": ""}.items()
    shared = aws.describe_image_attribute(ImageId=found["ImageId"], Attribute="launchPermission")
    assert shared["LaunchPermissions"] == [{"UserId": ACCOUNT}]
    *_, launch, made = capsys.readouterr().out.splitlines()
    assert made == f"{found['ImageId']}  {found['Name']}"
    assert shlex.split(launch) == [
        *("aws", "ec2", "run-instances", "--region", REGION, "--image-id", found["ImageId"]),
        *("--instance-type", "t3.small", "--metadata-options", "HttpTokens=required,HttpPutResponseHopLimit=1"),
    ]


def test_the_documented_policy_and_the_remedy_have_exactly_the_actions_that_are_used(image, key, calls):
    commands.make_ami(image=str(image), name="own key", kms_key=key)
    parameters = {name for each in calls.made.values() for name in each}
    encrypt_by_default(calls, key)
    commands.make_ami(image=str(image), name="default key", share_with=ACCOUNT)
    calls.deny("ec2:RegisterImage")
    with pytest.raises(BuildError) as caught:
        commands.make_ami(image=str(image), share_with=ACCOUNT)
    used = set(calls.made).union(*(IMPLIED.get(name, ()) for name in parameters))
    policy = (ROOT / "docs/examples/ami-policy.json").read_text()
    assert {action for statement in json.loads(policy)["Statement"] for action in statement["Action"]} == used
    assert [action for action in used if action.partition(":")[2] not in caught.value.hint] == []


@pytest.mark.parametrize("way", ["default by alias", "default by ARN", "given by ARN"])
def test_sharing_with_a_key_that_aws_manages_is_refused_before_the_upload(image, key, calls, way):
    calls.answers["kms:DescribeKey"] = {"KeyMetadata": {"Arn": key, "KeyManager": "AWS"}}
    encrypt_by_default(calls, "alias/aws/ebs" if way == "default by alias" else key)
    with pytest.raises(BuildError, match=r"--share-with: .*AWS manages this key.*\n  give --kms-key"):
        commands.make_ami(image=str(image), share_with=ACCOUNT, kms_key=key if way == "given by ARN" else "")
    assert "ebs:StartSnapshot" not in calls.made


def test_an_ami_that_cannot_be_shared_is_kept_and_a_second_upload_is_not_begun(image, aws, calls):
    calls.deny("ec2:ModifyImageAttribute")
    with pytest.raises(BuildError, match=rf"ami-\w+ was made, but not shared.*\n.*modify-image-attribute.*{ACCOUNT}"):
        commands.make_ami(image=str(image), share_with=ACCOUNT)
    assert "ec2:DeleteSnapshot" not in calls.made
    calls.made.clear()
    with pytest.raises(BuildError, match=f"{own_images(aws)[0]['ImageId']} in {REGION} already has this name"):
        commands.make_ami(image=str(image))
    with pytest.raises(BuildError, match=f"--kms-key alias/none: no such key in {REGION}"):
        commands.make_ami(image=str(image), name="another", kms_key="alias/none")
    assert "ebs:StartSnapshot" not in calls.made


def test_a_name_has_only_characters_that_ec2_accepts(image):
    with pytest.raises(BuildError, match=r"--name a\+b: is not a name of an AMI"):
        read_ami(image, "a+b")
    for path in list(image.parent.iterdir()):
        path.rename(path.with_name(path.name.replace("0.1.0", "1.0~rc1+3")))
    (renamed,) = image.parent.glob("*.raw")
    assert read_ami(renamed, "").name == f"host-1.0-rc1-3-bookworm-amd64-{'d' * 12}"


def test_a_dry_run_prints_every_call_and_makes_none(image: Path, aws: Any) -> None:
    done = inv(Workspace(root=ROOT), "image.ami", "--image", str(image), "--dry")
    lines = done.stdout.splitlines()
    assert [line.split()[0].rstrip(",") for line in lines] == [
        "ec2.describe_images",
        "ebs.start_snapshot",
        "ebs.put_snapshot_block",
        "ebs.complete_snapshot",
        "ec2.describe_snapshots",
        "ec2.register_image",
    ]
    assert '"BlockIndex": "0..7"' in lines[2]
    assert '"ChangedBlocksCount": 8' in lines[3]
    assert own_images(aws) == []


@pytest.mark.parametrize("kind", ["qcow2", "no manifest", "missing"])
def test_what_is_no_image_of_ours_is_named(image: Path, kind: str) -> None:
    if kind == "qcow2":
        image.write_bytes(b"QFI\xfb" + bytes(2048))
    elif kind == "missing":
        image.unlink()
    else:
        image.with_name(image.name + ".manifest.json").unlink()
    with pytest.raises(BuildError, match=r"\.(raw|json): "):
        read_ami(image, "")


def test_without_credentials_or_region_it_is_reported(
    image: Path, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_DEFAULT_REGION", "AWS_REGION", "AWS_PROFILE"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / "none"))
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", str(tmp_path / "none"))
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    with pytest.raises(BuildError, match="--region: is missing"):
        open_session("")
    with pytest.raises(BuildError, match="Unable to locate credentials"):
        make_ami(read_ami(image, ""), open_session(REGION))


def test_a_plan_is_of_the_blocks_that_would_be_sent(image: Path) -> None:
    wanted = read_ami(image, "")
    assert sum(len(block) for _, block in wanted.blocks()) == 8 * BLOCK
    assert len(list(plan(wanted))) == 6
    assert list(amis.runs(iter(()))) == []


def test_an_unknown_profile_is_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / "none"))
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", str(tmp_path / "none"))
    monkeypatch.setenv("AWS_PROFILE", "tset")
    with pytest.raises(BuildError, match=r"(?s)AWS: .*tset.*\n  correct AWS_PROFILE"):
        open_session(REGION)


def test_a_pipeline_gets_the_id_the_region_and_the_name_as_json(image, aws, capsys):
    commands.make_ami(image=str(image), name="shop-1", json=True)
    (found,) = own_images(aws)
    assert json.loads(capsys.readouterr().out) == {
        "version": 1,
        "id": found["ImageId"],
        "region": REGION,
        "name": "shop-1",
    }
