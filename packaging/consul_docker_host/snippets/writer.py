"""Write YAML as people write it, long texts as literal blocks, with PyYAML, by which cloud-init reads it."""

from typing import Any

import yaml


class Block(str):
    """A text that is written line by line below a bar."""

    __slots__ = ()


class Quoted(str):
    """A text that is written in double quotes."""

    __slots__ = ()


# LibYAML takes a sixth of the time of PyYAML's own emitter, but an installation from source may lack it.
class _Dumper(getattr(yaml, "CSafeDumper", yaml.SafeDumper)):  # type: ignore[misc]
    """Writes every value where it stands: a snippet has no anchors, so none need to be looked for."""

    def ignore_aliases(self, data: Any) -> bool:
        """Return True: a value that occurs twice is written twice."""
        del data
        return True


def _represent_block(dumper: yaml.SafeDumper, text: Block) -> yaml.ScalarNode:
    return dumper.represent_scalar("tag:yaml.org,2002:str", str(text), style="|")


def _represent_quoted(dumper: yaml.SafeDumper, text: Quoted) -> yaml.ScalarNode:
    return dumper.represent_scalar("tag:yaml.org,2002:str", str(text), style='"')


_Dumper.add_representer(Block, _represent_block)
_Dumper.add_representer(Quoted, _represent_quoted)


def dump(value: object) -> str:
    """Return a value as YAML in ASCII, keys in their order, no line folded."""
    text: str = yaml.dump(value, Dumper=_Dumper, sort_keys=False, width=4096, allow_unicode=False)
    return text
