"""The rules for `secret_owners` in [[applications]], which the build and the deploy both read."""

import re

# The paths that cdh_secret_files accepts.
PATH = r"(/[\w.@+-]+)+"
ENV_FILE = "/etc/consul-docker-host/applications/{}.env"
# Docker starts no container for a larger one.
LARGEST_ID = 2**31 - 1


def owned_path(path: str) -> str:
    """Return the path of a file that can have an owner, or raise ValueError."""
    if not re.fullmatch(PATH, path) or {".", ".."} & set(path.split("/")):
        raise ValueError(f'{path!r} is not the absolute path of a file on the hosts; write it as "/etc/shop/tls.key"')
    if path == ENV_FILE.format(path.rpartition("/")[2].removesuffix(".env")):
        raise ValueError(f"{path!r} must belong to root; pass its variables to the container with `env_file: .env`")
    return path


def user_id(value: object) -> int:
    """Return a user ID that is written as a number or in quotes, or raise ValueError."""
    if not re.fullmatch(r"[0-9]{1,10}", str(value)) or int(str(value)) > LARGEST_ID:
        remedy = "write the number that `id -u` prints in the container, such as 1000"
        raise ValueError(f"{value!r} is not a numeric user ID; {remedy}")
    return int(str(value))
