"""Keep the join tokens in Parameter Store current, and the backups in a bucket. Run this as root on a server."""

from __future__ import annotations

import argparse
import base64
import hashlib
import os
import subprocess
import sys
from pathlib import Path
from urllib.parse import quote, urlencode
from xml.etree.ElementTree import fromstring

from join import FAILURES, PROGRAM, call, read, retry  # type: ignore[import-not-found]
from member import store_tokens  # type: ignore[import-not-found]

NAME = "consul-ec2"


def rotate(tokens: str, options: list[str]) -> None:
    """Begin a rotation, and replace the join tokens that it ends."""
    # Without Parameter Store no host could join afterwards.
    read(f"{tokens}/server")
    try:
        subprocess.run([PROGRAM, "rotate", *options], check=True)
        store(tokens)
    except FAILURES as error:
        raise ValueError(f"{error}\nIf the rotation has begun, no host can join until: {NAME} rotate") from None
    print(f"Before `rotate --finish`, run `{NAME} renew` on each other server, and refresh the instances of the group.")


def store(tokens: str) -> None:
    """Store new join tokens."""
    store_tokens(tokens)
    print(f"New join tokens are stored below {tokens}.", flush=True)


def s3(method: str, target: str, body: bytes = b"") -> bytes:
    """Call S3."""
    headers = {"content-type": "application/octet-stream", "x-amz-content-sha256": hashlib.sha256(body).hexdigest()}
    if body:  # Object Lock requires it
        headers["content-md5"] = base64.b64encode(hashlib.md5(body, usedforsecurity=False).digest()).decode()
    return bytes(call("s3", headers, body, method, target))


def backups(place: str) -> list[str]:
    """Return the names of the backups at BUCKET/PREFIX, the oldest first."""
    bucket, _, prefix = place.partition("/")
    query, found = {"list-type": "2", "prefix": f"{prefix}/"}, []
    while True:
        answer = s3("GET", f"/{bucket}?{urlencode(sorted(query.items()), quote_via=quote)}")
        page = fromstring(answer)  # noqa: S314 - from AWS
        for each in page.iterfind("{*}Contents"):
            found += [(each.findtext("{*}LastModified", ""), each.findtext("{*}Key", "").removeprefix(f"{prefix}/"))]
        query["continuation-token"] = page.findtext("{*}NextContinuationToken", "")
        if not query["continuation-token"]:
            return [name for _, name in sorted(found) if name]


def use_bucket(place: str, options: argparse.Namespace) -> None:
    """Run a command that needs the bucket."""
    if not place:
        raise ValueError("this server has no bucket; set backup_bucket in Terraform, and replace the server")
    if options.command == "backups":
        sys.stdout.writelines(f"{name}\n" for name in backups(place))
    elif options.command == "upload":
        content = options.file.read_bytes()
        retry(lambda: s3("PUT", quote(f"/{place}/{options.file.name}"), content))
    else:
        content = s3("GET", quote(f"/{place}/{options.name}")) if options.name else b""
        if not content:
            raise ValueError(f'{place} has no backup "{options.name}"; see {NAME} backups')
        with os.fdopen(os.open(options.file, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
            file.write(content)


def main(arguments: list[str]) -> int:
    """Run a command. The module's wrapper puts the tokens' path and BUCKET/PREFIX before it."""
    tokens, place, *words = arguments
    parser = argparse.ArgumentParser(prog=NAME, description=__doc__)
    add = parser.add_subparsers(dest="command", required=True).add_parser
    begin = add("rotate", help=f"run `{PROGRAM} rotate`, and store new join tokens")
    begin.add_argument("--force", action="store_true")
    begin.add_argument("--expel", action="append", default=[], metavar="NODE")
    add("renew", help="give this server the secrets of the stored token")
    add("store-tokens", help="store new join tokens, after a restore or a rotation by other means")
    add("backups", help="list the backups in the bucket, the oldest first")
    fetch = add("fetch", help="copy a backup from the bucket into a new file")
    fetch.add_argument("name")
    fetch.add_argument("file", type=Path)
    add("upload", help="copy a backup into the bucket").add_argument("file", type=Path)
    options = parser.parse_args(words)
    try:
        if options.command == "rotate":
            rotate(tokens, ["--force"] * options.force + [f"--expel={node}" for node in options.expel])
        elif options.command == "renew":
            subprocess.run([PROGRAM, "join", "-"], input=read(f"{tokens}/server"), text=True, check=True)
        elif options.command == "store-tokens":
            store(tokens)
        else:
            use_bucket(place, options)
    except FAILURES as error:
        print(f"{NAME}: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
