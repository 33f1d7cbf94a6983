"""List the keys of an inventory, for the terminal and for the manual."""

from collections.abc import Iterator

from pyinfra_deploy.inventory.data import DEPLOY_KEYS, KEYS, SECRETS, name_in_inventory

INTRODUCTION = (
    "Set these keys in an inventory's host or group data. Paths are relative to the working directory. "
    "A host setting that you leave out has the value that you have set on the host, or else the package's."
)


def rows() -> Iterator[tuple[str, str, str]]:
    """Yield each key with its default in Python's notation, and its meaning."""
    for key in KEYS:
        name = name_in_inventory(key["name"])
        if name in SECRETS:
            yield name, "", f"A local file that is copied to the host, for {key['name']}."
        elif name not in DEPLOY_KEYS:
            meaning = " ".join((key.get("meaning") or key["comment"]).split())
            choices = f" Values: {', '.join(key['choices'])}." if "choices" in key else ""
            yield name, "", f"Sets {key['name']}. {meaning}{choices}"
    for name, (default, meaning) in DEPLOY_KEYS.items():
        yield name, "" if default in ("", ()) else repr(default), meaning


def lines() -> Iterator[str]:
    """Yield the list for a terminal."""
    yield INTRODUCTION
    for name, default, meaning in rows():
        yield f"\n{name} = {default}" if default else f"\n{name}"
        yield f"    {meaning}"
