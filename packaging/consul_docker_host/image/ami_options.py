"""Validate the options of an AMI, before anything is uploaded."""

import re
from collections.abc import Sequence
from pathlib import Path

from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.invocation import command
from consul_docker_host.core.workspace import Workspace

ACCOUNT = re.compile(r"[0-9]{12}")
# The limits of EBS's direct API, which are below those of EC2.
LONGEST_KEY, LONGEST_VALUE = 127, 255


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
        with mistakes.collected():
            if not (key.strip() and equals):
                raise BuildError(f"--tags {pair}: is not KEY=VALUE", hint="for example --tags team=platform,stage=prod")
            if key.strip().lower().startswith("aws:"):
                raise BuildError(f"--tags {pair}: AWS reserves the prefix aws:", hint="use another key")
            if len(key) > LONGEST_KEY or len(value) > LONGEST_VALUE:
                hint = f"a key has at most {LONGEST_KEY} characters, and a value {LONGEST_VALUE}"
                raise BuildError(f"--tags {pair}: is too long", hint=hint)
            tags[key.strip()] = value
    mistakes.refuse()
    return tags


def read_accounts(accounts: Sequence[str], *, kms_key: str) -> tuple[str, ...]:
    """Return the accounts of ``--share-with``."""
    mistakes = Mistakes()
    for account in accounts:
        with mistakes.collected():
            if not ACCOUNT.fullmatch(account.strip()):
                raise BuildError(f"--share-with {account}: is not the ID of an AWS account", hint="give its 12 digits")
    with mistakes.collected():
        if accounts and "alias/aws/" in kms_key:
            raise unshareable(f"--kms-key {kms_key}")
    mistakes.refuse()
    return tuple(dict.fromkeys(account.strip() for account in accounts))


def unshareable(subject: str) -> BuildError:
    """Return the error for an AMI that is to be shared, but would be encrypted with a key that AWS manages."""
    return BuildError(
        f"--share-with: {subject}: AWS manages this key, and no other account can use it",
        hint="give --kms-key with a key of your own (aws kms create-key), and let the other accounts use it",
    )
