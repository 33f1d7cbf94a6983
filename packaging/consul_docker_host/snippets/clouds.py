"""The clouds' limits for user data; only this module knows them."""

import base64
import functools
import gzip
from collections.abc import Mapping
from dataclasses import dataclass
from enum import StrEnum


class Form(StrEnum):
    """How user data is sent to a cloud: cloud-init always unpacks gzip, but base64 only on clouds that use it."""

    text = "as text"
    gzip = "gzipped"
    base64 = "gzipped, in base64"


@dataclass(frozen=True, slots=True, kw_only=True)
class Cloud:
    """A cloud that limits user data to ``limit`` bytes, counted in ``form``."""

    name: str
    limit: int
    form: Form


# The limits are from the clouds' documentation in 2026. EC2 and Azure count decoded bytes, the others sent bytes.
CLOUDS = (
    # https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/instancedata-add-user-data.html
    Cloud(name="EC2", limit=16_384, form=Form.gzip),
    # https://docs.oracle.com/iaas/Content/Compute/Tasks/updatinginstancemetada.htm: all metadata together
    Cloud(name="Oracle", limit=32_000, form=Form.base64),
    # https://docs.hetzner.cloud/reference/cloud: a text; cloud-init's own data source decodes base64 there
    Cloud(name="Hetzner", limit=32_768, form=Form.base64),
    # https://docs.openstack.org/nova/latest/user/metadata.html
    Cloud(name="OpenStack", limit=65_535, form=Form.base64),
    # https://learn.microsoft.com/azure/virtual-machines/custom-data
    Cloud(name="Azure", limit=65_535, form=Form.gzip),
    # https://docs.digitalocean.com/products/droplets/how-to/provide-user-data: neither gzip nor base64
    Cloud(name="DigitalOcean", limit=65_536, form=Form.text),
    # https://cloud.google.com/compute/docs/metadata/overview: a value of metadata is a text
    Cloud(name="Google Cloud", limit=262_144, form=Form.text),
)
# They read user data from a file or a disk, without a limit that matters for a snippet.
UNLIMITED = ("NoCloud", "LXD", "Proxmox")


def sizes(text: str) -> dict[Form, int]:
    """Return the size in bytes of a user data text in each form."""
    data = text.encode()
    packed = _gzipped(data)
    return {Form.text: len(data), Form.gzip: len(packed), Form.base64: len(base64.b64encode(packed))}


# A build asks twice about each snippet, and the largest has the whole package.
@functools.lru_cache(maxsize=1)
def _gzipped(data: bytes) -> bytes:
    # The level of gzip(1), with which most people compress.
    return gzip.compress(data, compresslevel=6, mtime=0)


def takers(sizes_of_text: Mapping[Form, int]) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the clouds that accept a user data text of these sizes, and those for which it is too large."""
    too_small = tuple(cloud.name for cloud in CLOUDS if sizes_of_text[cloud.form] > cloud.limit)
    return (*(cloud.name for cloud in CLOUDS if cloud.name not in too_small), *UNLIMITED), too_small


def only_packed(text: str) -> tuple[str, ...]:
    """Return the clouds that accept a user data text only if it is compressed."""
    sizes_of_text = sizes(text)
    return tuple(cloud.name for cloud in CLOUDS if sizes_of_text[cloud.form] <= cloud.limit < sizes_of_text[Form.text])


def verdict(text: str) -> str:
    """Return the size of a snippet and the clouds that accept it."""
    sizes_of_text = sizes(text)
    taken_by, too_small = takers(sizes_of_text)
    size = f"{sizes_of_text[Form.gzip] / 1024:.1f} KiB gzipped"
    if not too_small:
        return f"{size}; fits every cloud"
    return f"{size}; fits {', '.join(taken_by)}; too large for {', '.join(too_small)}"


def use(text: str) -> str:
    """Return in a few words where a snippet can be used."""
    taken_by, too_small = takers(sizes(text))
    if not too_small:
        return "user data of every cloud"
    return (
        f"user data of {', '.join(taken_by)}" if len(too_small) > 2 else f"user data, except of {', '.join(too_small)}"
    )
