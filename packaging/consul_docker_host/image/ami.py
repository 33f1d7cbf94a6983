"""Turn a raw image into an AMI: upload its blocks through EBS's direct API into a snapshot, and register that with EC2.

This starts no machine and needs no bucket. A snapshot that is not completed is deleted. The AWS SDK finds account and
region: in the environment, in a profile, or by the machine's own role.
"""

import base64
import hashlib
import json
import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.invocation import command
from consul_docker_host.core.report import say, stage, warn
from consul_docker_host.core.workspace import Workspace

BLOCK = 512 * 1024
GIB = 1 << 30
WORKERS = 8
MINUTES = 30
SNAPSHOT_SECONDS, POLL_SECONDS = 900, 5
EC2_ARCHITECTURES = {"amd64": "x86_64", "arm64": "arm64"}
INSTANCE_TYPES = {"amd64": "t3.small", "arm64": "t4g.small"}
NOT_IN_NAME = re.compile(r"[^A-Za-z0-9()\[\] ./'@_-]")
ACCOUNT = re.compile(r"[0-9]{12}")
# The limits of EBS's direct API, which are below those of EC2.
LONGEST_KEY, LONGEST_VALUE = 127, 255
RIGHTS = (
    "ebs:StartSnapshot, PutSnapshotBlock, CompleteSnapshot; "
    "ec2:CreateTags, DescribeImages, DescribeSnapshots, DeleteSnapshot, RegisterImage"
)
KEY_RIGHTS = (
    "kms:DescribeKey, CreateGrant, Encrypt, Decrypt, GenerateDataKey, GenerateDataKeyWithoutPlaintext, "
    "ReEncryptFrom, ReEncryptTo"
)
SHARING_RIGHTS = "ec2:GetEbsEncryptionByDefault, GetEbsDefaultKmsKeyId, ModifyImageAttribute"


@dataclass(frozen=True, slots=True, kw_only=True)
class Ami:
    """The requested AMI: the raw disk, its name, its firmware, its tags, its key, and who else may launch it."""

    image: Path
    name: str
    architecture: str
    is_bios: bool
    tags: Mapping[str, str]
    kms_key: str = ""
    accounts: tuple[str, ...] = ()

    @property
    def gib(self) -> int:
        """The volume's size in GiB, rounded up."""
        return -(-self.image.stat().st_size // GIB)

    @property
    def aws_tags(self) -> list[dict[str, str]]:
        """The tags in the form that both services expect."""
        return [{"Key": key, "Value": value} for key, value in self.tags.items()]

    def blocks(self) -> Iterator[tuple[int, bytes]]:
        """Yield every block by index; the last one is filled up with zeros.

        On an encrypted volume, which any AMI may be launched on, a block that was left out reads as noise, not zeros.
        """
        with self.image.open("rb") as file:
            yield from enumerate(block.ljust(BLOCK, b"\0") for block in iter(lambda: file.read(BLOCK), b""))

    def snapshot(self, key: str) -> dict[str, Any]:
        """Return the arguments that start the snapshot; without the ARN of a key, the account's defaults apply."""
        encryption = {"Encrypted": True, "KmsKeyArn": key} if key else {}
        return {"VolumeSize": self.gib, "Tags": self.aws_tags, "Timeout": MINUTES, **encryption}

    def sharing(self, image: str) -> dict[str, Any]:
        """Return the arguments that let the other accounts launch the AMI."""
        return {"ImageId": image, "LaunchPermission": {"Add": [{"UserId": account} for account in self.accounts]}}

    def registration(self, snapshot: str) -> dict[str, Any]:
        """Return the arguments for EC2: Nitro's network, metadata only with a token (IMDSv2), gp3 volumes."""
        return {
            "Name": self.name,
            "Description": "consul-docker-host: Consul and Docker at 169.254.1.1",
            "Architecture": EC2_ARCHITECTURES[self.architecture],
            "VirtualizationType": "hvm",
            "BootMode": "uefi-preferred" if self.is_bios else "uefi",
            "EnaSupport": True,
            "ImdsSupport": "v2.0",
            "RootDeviceName": "/dev/xvda",
            "BlockDeviceMappings": [
                {
                    "DeviceName": "/dev/xvda",
                    "Ebs": {"SnapshotId": snapshot, "VolumeType": "gp3", "DeleteOnTermination": True},
                }
            ],
            "TagSpecifications": [{"ResourceType": "image", "Tags": self.aws_tags}],
        }


def only_raw_image(work: Workspace) -> Path:
    """Return the raw image in dist/images/; raise BuildError unless there is exactly one."""
    folder = work.dist / "images"
    images = sorted(folder.glob("*.raw"))
    if len(images) == 1:
        return images[0]
    missing = f"--image: is missing, and {work.shown(folder)}/ has"
    if not images:
        raise BuildError(f"{missing} no raw image", hint=f"{command()} image --format raw makes one")
    raise BuildError(f"{missing} {len(images)} raw images", hint=f"give one of: {', '.join(map(work.shown, images))}")


def read_tags(pairs: Sequence[str]) -> dict[str, str]:
    """Return the tags of ``--tags KEY=VALUE``."""
    tags, mistakes = {}, Mistakes()
    for pair in pairs:
        key, equals, value = pair.partition("=")
        if not (key.strip() and equals):
            mistakes.add(f"--tags {pair}: is not KEY=VALUE", hint="for example --tags team=platform,stage=prod")
        elif key.strip().lower().startswith("aws:"):
            mistakes.add(f"--tags {pair}: AWS reserves the prefix aws:", hint="use another key")
        elif len(key) > LONGEST_KEY or len(value) > LONGEST_VALUE:
            hint = f"a key has at most {LONGEST_KEY} characters, and a value {LONGEST_VALUE}"
            mistakes.add(f"--tags {pair}: is too long", hint=hint)
        tags[key.strip()] = value
    mistakes.refuse()
    return tags


def read_accounts(accounts: Sequence[str], *, kms_key: str) -> tuple[str, ...]:
    """Return the accounts of ``--share-with``."""
    mistakes = Mistakes()
    for account in accounts:
        if not ACCOUNT.fullmatch(account.strip()):
            mistakes.add(f"--share-with {account}: is not the ID of an AWS account", hint="give its 12 digits")
    if accounts and "alias/aws/" in kms_key:
        mistakes.errors.append(unshareable(f"--kms-key {kms_key}"))
    mistakes.refuse()
    return tuple(dict.fromkeys(account.strip() for account in accounts))


def unshareable(subject: str) -> BuildError:
    """Return the error for an AMI that is to be shared, but would be encrypted with a key that AWS manages."""
    return BuildError(
        f"--share-with: {subject}: AWS manages this key, and no other account can use it",
        hint="give --kms-key with a key of your own (aws kms create-key), and let the other accounts use it",
    )


def read_ami(image: Path, name: str) -> Ami:
    """Return the AMI of an image that `inv image --format raw` made; raise BuildError for any other file."""
    if name and (NOT_IN_NAME.search(name) or not 3 <= len(name) <= 128):
        raise BuildError(f"--name {name}: is not a name of an AMI", hint="use 3 to 128 letters, digits and ()[] ./-'@_")
    if not image.is_file():
        raise BuildError(
            f"--image {image}: no such file", hint=f"{command()} image --format raw makes one in dist/images/"
        )
    with image.open("rb") as file:
        if file.read(1024)[512:520] != b"EFI PART":
            raise BuildError(
                f"--image {image}: is not a raw disk with a GPT", hint=f"{command()} image --format raw makes one"
            )
    beside = image.with_name(f"{image.name}.manifest.json")
    try:
        manifest = json.loads(beside.read_text())
        inputs, digest = manifest["inputs"], str(manifest["digest"])
    except (OSError, ValueError, KeyError) as error:
        raise BuildError(f"{beside}: {error}", hint="keep the image's .manifest.json next to it") from None
    return Ami(
        image=image,
        # A name has 3 to 128 characters and must be unique in a region, so it contains the content's digest.
        name=name or f"{NOT_IN_NAME.sub('-', image.stem)[:115]}-{digest[:12]}",
        architecture=str(inputs["architecture"]),
        is_bios="BIOS" in str(inputs["boots"]),
        tags={"Name": image.stem, "consul-docker-host:content": digest, "consul-docker-host:suite": inputs["suite"]},
    )


def plan(ami: Ami) -> Iterator[str]:
    """Yield every call that making the AMI needs, in order; all blocks share one line."""
    yield f"ec2.describe_images, to see that the name {ami.name} is free"
    if ami.kms_key:
        yield f"kms.describe_key {json.dumps({'KeyId': ami.kms_key})}"
    elif ami.accounts:
        yield "ec2.get_ebs_encryption_by_default; if it is on: ec2.get_ebs_default_kms_key_id, kms.describe_key"
    yield f"ebs.start_snapshot {json.dumps(ami.snapshot('KEY' if ami.kms_key else ''))}"
    count = -(-ami.image.stat().st_size // BLOCK)
    yield f"ebs.put_snapshot_block {json.dumps({'BlockIndex': f'0..{count - 1}', 'DataLength': BLOCK})}"
    yield f"ebs.complete_snapshot {json.dumps({'ChangedBlocksCount': count})}"
    yield "ec2.describe_snapshots, until it is completed"
    yield f"ec2.register_image {json.dumps(ami.registration('SNAPSHOT'))}"
    if ami.accounts:
        yield f"ec2.modify_image_attribute {json.dumps(ami.sharing('AMI'))}"


def launch_command(ami: Ami, image: str, region: str) -> str:
    """Return the command of the AWS CLI that starts one instance.

    An AMI that requires IMDSv2 raises the default hop limit to 2, at which containers get the instance's credentials.
    """
    options = ["--region", region, "--image-id", image, "--instance-type", INSTANCE_TYPES[ami.architecture]]
    metadata = ["--metadata-options", "HttpTokens=required,HttpPutResponseHopLimit=1"]
    return shlex.join(["aws", "ec2", "run-instances", *options, *metadata])


def open_session(region: str) -> boto3.session.Session:
    """Return a session in the region; raise BuildError if neither the user nor AWS's configuration names one."""
    try:
        session = boto3.session.Session(region_name=region or None)
    except BotoCoreError as error:  # AWS_PROFILE names a profile that is in no file
        raise BuildError(f"AWS: {error}", hint="correct AWS_PROFILE, or the profile in ~/.aws") from error
    if not session.region_name:
        raise BuildError(
            "--region: is missing, and neither AWS_DEFAULT_REGION nor a profile names one",
            hint="give a region, such as --region eu-central-1",
        )
    return session


def make_ami(ami: Ami, session: boto3.session.Session) -> str:
    """Make the AMI and return its ID; raise BuildError with AWS's message if AWS refuses."""
    try:
        config = Config(retries={"mode": "adaptive", "max_attempts": 10}, max_pool_connections=WORKERS)
        ebs, ec2, kms = (session.client(service, config=config) for service in ("ebs", "ec2", "kms"))
        _refuse_used_name(ami, ec2)
        image = upload(ami, ebs, ec2, _key_arn(ami, ec2, kms))
    except (BotoCoreError, ClientError) as error:
        rights = f"{RIGHTS}; to encrypt: {KEY_RIGHTS}" + (f"; to share: {SHARING_RIGHTS}" if ami.accounts else "")
        raise BuildError(f"AWS: {error}", hint=f"credentials with these rights: {rights}") from error
    if ami.accounts:
        _share(ami, ec2, image)
    return image


def _refuse_used_name(ami: Ami, ec2: Any) -> None:
    """Raise BuildError if the name is in use, which EC2 would report only after the upload."""
    try:
        images = ec2.describe_images(Owners=["self"], Filters=[{"Name": "name", "Values": [ami.name]}])["Images"]
    except ClientError as error:
        if error.response["Error"]["Code"] != "UnauthorizedOperation":
            raise
        return  # the AMI can be made without this right
    if images:
        reason = f"{images[0]['ImageId']} in {ec2.meta.region_name} already has this name"
        raise BuildError(f"{ami.name}: {reason}", hint="use that AMI, or give another --name")


def _key_arn(ami: Ami, ec2: Any, kms: Any) -> str:
    """Return the ARN of the requested key; raise BuildError if the AMI is to be shared and its key cannot be."""
    key = ami.kms_key
    if not key and ami.accounts and ec2.get_ebs_encryption_by_default()["EbsEncryptionByDefault"]:
        key = ec2.get_ebs_default_kms_key_id()["KmsKeyId"]
    if not key:
        return ""
    subject = f"--kms-key {key}" if ami.kms_key else f"the account encrypts by default with {key}"
    if ami.accounts and "alias/aws/" in key:
        raise unshareable(subject)
    try:
        described = kms.describe_key(KeyId=key)["KeyMetadata"]
    except kms.exceptions.NotFoundException as error:
        region = kms.meta.region_name
        hint = f"give an ID, ARN or alias/NAME from: aws kms list-aliases --region {region}"
        raise BuildError(f"{subject}: no such key in {region}", hint=hint) from error
    if ami.accounts and described["KeyManager"] == "AWS":
        raise unshareable(subject)
    if ami.accounts:
        say(f"the other accounts also need the right to use {described['Arn']}, by its key policy")
    return str(described["Arn"]) if ami.kms_key else ""


def _share(ami: Ami, ec2: Any, image: str) -> None:
    try:
        ec2.modify_image_attribute(**ami.sharing(image))
    except (BotoCoreError, ClientError) as error:
        options = ["--region", ec2.meta.region_name, "--image-id", image]
        permission = ["--launch-permission", json.dumps(ami.sharing(image)["LaunchPermission"])]
        again = shlex.join(["aws", "ec2", "modify-image-attribute", *options, *permission])
        hint = f"with the right ec2:ModifyImageAttribute, run: {again}"
        raise BuildError(f"{image} was made, but not shared: {error}", hint=hint) from error


def upload(ami: Ami, ebs: Any, ec2: Any, key: str) -> str:
    """Write the snapshot, encrypted by the key with this ARN, and register it; delete it if any step fails."""
    snapshot = ebs.start_snapshot(**ami.snapshot(key))["SnapshotId"]
    say(f"snapshot {snapshot}, {ami.gib} GiB")
    try:
        with stage("uploading blocks"):
            count = put_blocks(ami, ebs, snapshot)
        ebs.complete_snapshot(SnapshotId=snapshot, ChangedBlocksCount=count)
        with stage(f"waiting until {snapshot} is completed"):
            waiter = ec2.get_waiter("snapshot_completed")
            wait = {"Delay": POLL_SECONDS, "MaxAttempts": SNAPSHOT_SECONDS // POLL_SECONDS}
            waiter.wait(SnapshotIds=[snapshot], WaiterConfig=wait)
        return str(ec2.register_image(**ami.registration(snapshot))["ImageId"])
    except BaseException:
        say(f"deleting {snapshot}: no AMI was made of it")
        try:
            ec2.delete_snapshot(SnapshotId=snapshot)
        except (BotoCoreError, ClientError) as error:
            again = f"aws ec2 delete-snapshot --region {ec2.meta.region_name} --snapshot-id {snapshot}"
            warn(f"{snapshot} was not deleted: {error}\n  run: {again}")
        raise


def put_blocks(ami: Ami, ebs: Any, snapshot: str) -> int:
    """Send every block, several in parallel, each with its SHA-256; return their number."""

    def put(item: tuple[int, bytes]) -> None:
        index, block = item
        ebs.put_snapshot_block(
            SnapshotId=snapshot,
            BlockIndex=index,
            BlockData=block,
            DataLength=BLOCK,
            Checksum=base64.b64encode(hashlib.sha256(block).digest()).decode(),
            ChecksumAlgorithm="SHA256",
        )

    with ThreadPoolExecutor(max_workers=WORKERS) as pool:
        # Pending blocks are in memory, so only a few of them may wait at a time.
        return sum(1 for _ in pool.map(put, ami.blocks(), buffersize=4 * WORKERS))
