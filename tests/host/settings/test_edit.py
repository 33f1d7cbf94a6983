"""An edit changes the lines of its keys and nothing else."""

import pytest
from hypothesis import strategies as st

from host_program.settings.edit import edit
from host_program.settings.parser import decode, find_encoding, parse_line, split_lines
from tests.support.properties import holds


@pytest.mark.parametrize(
    ("before", "changes", "after"),
    [
        ("", {"ROLE": "server"}, "ROLE=server\n"),
        ("# the end", {"ROLE": "server"}, "# the end\nROLE=server\n"),
        ("#ROLE=\n\n#ACL=\n", {"ROLE": "server"}, "#ROLE=\nROLE=server\n\n#ACL=\n"),
        ("#CA_FILE=\n#CONSUL_ACL=\n", {"ACL": "off"}, "#CA_FILE=\n#CONSUL_ACL=\nACL=off\n"),
        ("export role = x # a\nACL=off\nROLE=y # b\nROLE\n", {"ROLE": "z"}, "export ROLE=z # a\nACL=off\n# b\n"),
        ("#ROLE=\nROLE=server # why\nrole=client\nwrong\n", {"ROLE": None}, "#ROLE=\n# why\nwrong\n"),
        ("\ufeffROLE=x\r\n", {"ROLE": "", "BRIDGES": "a b"}, '\ufeffROLE=\r\nBRIDGES="a b"\r\n'),
        ("", {"CA_FILE": "/$a"}, "CA_FILE='/$a'\n"),
    ],
)
def test_lines_are_replaced_added_and_removed(before, changes, after):
    assert edit(before.encode(), changes).decode() == after


def test_a_value_is_read_back_and_the_rest_is_kept(request):
    lines = st.sampled_from(["", "# é", "#ROLE=", "ROLE=a", "export role = 'b'", "ACL=deny # c", "ACL='", "wrong \\"])
    values = st.lists(st.sampled_from([*'a" #\\=,;', "$a", "{{$b}}"]), max_size=6).map(lambda each: "".join(each) + "z")
    forms = (("utf-8", "utf-16-le", "utf-16-be"), ("", "\ufeff"), ("\n", "\r\n", "\r"))

    @holds(request, st.lists(lines, max_size=6), values, st.tuples(*map(st.sampled_from, forms)))
    def _(written, value, form):
        encoding, mark, end = form
        others = [f"{line}{end}" for line in ("# top", *written) if parse_line(line).key != "ROLE"]
        content = edit((mark + end.join(["# top", *written, ""])).encode(encoding), {"ROLE": value})
        assert find_encoding(content) == encoding
        assert [line.value for line in map(parse_line, split_lines(decode(content))) if line.key == "ROLE"] == [value]
        assert edit(content, {"ROLE": value}) == content
        assert edit(content, {"ROLE": None}) == (mark + "".join(others)).encode(encoding)
