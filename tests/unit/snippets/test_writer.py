"""The YAML that is written reads back as it was, with LibYAML and without it."""

import subprocess
import sys

from hypothesis import example, given
from hypothesis import strategies as st

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.snippets.cloudinit import Block, Quoted, dump
from tests.support.programs.cloud_init import read_yaml

TEXTS = st.text(alphabet=" \t\nab#:-|>'\"", max_size=60)
DOCUMENT = {"write_files": [{"mode": Quoted("0644"), "content": Block("one\n  two\n")}], "packages": ["nftables"]}
WRITTEN = """\
write_files:
- mode: "0644"
  content: |
    one
      two
packages:
- nftables
"""
WITHOUT_LIBYAML = """
import sys, yaml
del yaml.CSafeDumper
sys.path.insert(0, "packaging")
from consul_docker_host.snippets.cloudinit import Block, Quoted, dump
value = {"write_files": [{"mode": Quoted("0644"), "content": Block("one\\n  two\\n")}], "packages": ["nftables"]}
print(dump(value), end="")
"""


@given(TEXTS)
@example("\n")
@example("one\n\n\n")
@example("  indented\nnot\n")
@example("no line feed")
@example("--- \n... \n")
def test_every_text_reads_back_as_it_was(text: str) -> None:
    value = {"write_files": [{"content": Block(text)}, {"path": Quoted(text)}], "runcmd": [text]}
    assert read_yaml(dump(value)) == value


def test_a_block_stands_line_by_line_and_keys_keep_their_order() -> None:
    assert dump(DOCUMENT) == WRITTEN


def test_a_value_that_occurs_twice_is_written_twice() -> None:
    twice = ["a"]
    assert dump({"one": twice, "other": twice}) == "one:\n- a\nother:\n- a\n"


def test_a_pyyaml_without_libyaml_writes_the_same() -> None:
    made = subprocess.run([sys.executable, "-c", WITHOUT_LIBYAML], cwd=ROOT, capture_output=True, text=True, check=True)
    assert made.stdout == WRITTEN
