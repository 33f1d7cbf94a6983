"""The settings file is read as people write and save it, and what is not understood gets line and cause."""

import os
from pathlib import Path

import pytest
from hypothesis import strategies as st

from host_program.settings import FILE, SIZE_LIMIT, load_host, with_settings
from host_program.settings.parser import decode
from tests.support.properties import holds

AWS = "provider=aws tag_key=a"
READ = [
    ("export ROLE=server", "ROLE", "server"),
    ("\tEXPORT  role\t= Server ", "ROLE", "server"),
    ("ROLE= server # by hand", "ROLE", "server"),
    ("ROLE='server' # it's \"one\"", "ROLE", "server"),
    ("ROLE=client\nROLE=server", "ROLE", "server"),
    ("R\0OLE=server", "ROLE", "server"),
    ("ACL=Deny # later: CONSUL_ACCESS=dns", "ACL", "deny"),
    ("HOST_IP = # none", "HOST_IP", ""),
    ("HOST_IP=fd00::5", "HOST_IP", "fd00::5"),
    ("DATACENTER=FRA1", "DATACENTER", "fra1"),
    ("NODE_NAME=Web-1", "NODE_NAME", "Web-1"),
    ("UPSTREAMS=10.0.0.1#5353 # not 53", "UPSTREAMS", "10.0.0.1#5353"),
    ("UPSTREAMS=10.0.0.1:5353,\t[fd00::1]:54, fe80::1%eth0,", "UPSTREAMS", "10.0.0.1#5353 fd00::1#54 fe80::1%eth0"),
    ("DNS_LISTEN=ALL", "DNS_LISTEN", "all"),
    ('BRIDGES="br-*,  lxdbr0"', "BRIDGES", "br-* lxdbr0"),
    ("RETRY_JOIN=10.0.0.1 # old was 10.9.9.9", "RETRY_JOIN", "10.0.0.1"),
    ("RETRY_JOIN=a_1.example:8301,[fd00::1]:8301; fd00::2", "RETRY_JOIN", "a_1.example:8301 [fd00::1]:8301 fd00::2"),
    (f'RETRY_JOIN="{AWS}; a,b"', "RETRY_JOIN", f"{AWS};a;b"),
    ("RETRY_JOIN=region=x provider=aws", "RETRY_JOIN", "region=x provider=aws"),
    (f'RETRY_JOIN={AWS} tag_value="b # c" # d', "RETRY_JOIN", f'{AWS} tag_value="b # c"'),
    (f'RETRY_JOIN="{AWS} tag_value=\\"b c\\""', "RETRY_JOIN", f'{AWS} tag_value="b c"'),
    (f'RETRY_JOIN="{AWS} tag_value="b c""', "RETRY_JOIN", f'{AWS} tag_value="b c"'),
    ('RETRY_JOIN="provider=os password=a$b`"', "RETRY_JOIN", "provider=os password=a$b`"),
    ('CA_FILE="/a b # c"', "CA_FILE", "/a b # c"),
    ("CA_FILE='/$a'", "CA_FILE", "/$a"),
    ("REGISTRATOR_OPTIONS=-tags a,ROLE=web,{{ $x := 1 }}", "REGISTRATOR_OPTIONS", "-tags a,ROLE=web,{{ $x := 1 }}"),
]
REFUSED = [
    ("NONSENSE", "has no ="),
    ("=x", "has no key before ="),
    ("PATH=/tmp", '"PATH" is not a known key'),
    ("HOST_IP address=x", '"HOST_IP address" is not a known key'),
    ("HOST_IP", "HOST_IP: has no ="),
    ("HOST_IP=10.0.0.256", 'HOST_IP: "10.0.0.256" is not an IP address'),
    ("HOST_IP=01.0.0.1", 'HOST_IP: "01.0.0.1" is not an IP address'),
    ("HOST_IP=$(hostname -i)", "HOST_IP: has $ or `"),
    ('CA_FILE="/etc/${HOSTNAME}.pem"', "CA_FILE: has $ or `"),
    (f'RETRY_JOIN="{AWS} tag_value=$CLUSTER"', "RETRY_JOIN: has $ or `"),
    ("NODE_NAME=`hostname`", "NODE_NAME: has $ or `"),
    ("NODE_NAME=a.b", 'NODE_NAME: "a.b" may contain only letters, digits and -'),
    ("NODE_NAME=a\x1b[2Jb", "NODE_NAME: contains a character that cannot be printed in ASCII (U+001B)"),
    (b"NODE_NAME=\xe9", "NODE_NAME: contains a character that cannot be printed in ASCII (the byte 0xE9)"),
    ("ROLE=\u201cserver\u201d", "ROLE: has typographic quotes"),
    ("ROLE=master", 'ROLE: "master" must be client or server'),
    ("ROLE=server#x", 'ROLE: "server#x" must be client or server'),
    ("ROLE=", "ROLE: is empty"),
    ("ACL=yes", 'ACL: "yes" must be off, allow or deny'),
    ('DATACENTER="dc1"; reboot', "DATACENTER: has text after the closing quote"),
    ("RETRY_JOIN='10.0.0.1", "RETRY_JOIN: has an open quote"),
    ("RETRY_JOIN=10.0.0.1 \\", "RETRY_JOIN: ends with \\"),
    ('RETRY_JOIN=["a", "b"]', 'RETRY_JOIN: "["a"" is not an address or a name'),
    ('RETRY_JOIN="a" "b"', 'RETRY_JOIN: "a"" is not an address or a name'),
    ("RETRY_JOIN=http://a:8500", 'RETRY_JOIN: "http://a:8500" is not an address or a name'),
    ("RETRY_JOIN=10.0.0.256", 'RETRY_JOIN: "10.0.0.256" is not an address or a name'),
    (f"RETRY_JOIN=a {AWS}", "RETRY_JOIN: cloud auto-join has only words such as"),
    (f"RETRY_JOIN={AWS} ROLE=server", "RETRY_JOIN: cloud auto-join has only words such as"),
    (f"RETRY_JOIN={AWS}ROLE=server", "ROLE= must begin a line of its own"),
    ("# the end.ROLE=server", "ROLE= is part of a comment"),
    ('#REGISTRATOR_OPTIONS=""ACL=deny', "ACL= is part of a comment"),
    ("BOOTSTRAP_EXPECT=100", 'BOOTSTRAP_EXPECT: "100" must be a number from 0 to 99'),
    ('BRIDGES=x" accept; #', 'BRIDGES: "x"" is not the name of an interface'),
    ("BRIDGES=a-name-of-sixteen", 'BRIDGES: "a-name-of-sixteen" is not the name of an interface'),
    ("CONSUL_IMAGE=--privileged", 'CONSUL_IMAGE: "--privileged" is not the name of an image'),
    ("UPSTREAMS=--conf-script=/x", "UPSTREAMS: the value is not an IP address"),
    ("UPSTREAMS=192.0.2.2#0", 'UPSTREAMS: "192.0.2.2#0" is not an IP address'),
    ("UPSTREAMS=192.0.2.2#65536", 'UPSTREAMS: "192.0.2.2#65536" is not an IP address'),
    ("UPSTREAMS=192.0.2.1 ::1", 'UPSTREAMS: "::1" is dnsmasq itself'),
    ("UPSTREAMS=169.254.1.1:53", 'UPSTREAMS: "169.254.1.1:53" is dnsmasq itself'),
    ("UPSTREAMS=127.0.0.53", 'UPSTREAMS: "127.0.0.53" is systemd-resolved'),
    ("GOSSIP_KEY_FILE=key", "GOSSIP_KEY_FILE: must be an absolute path"),
    # Neither a gossip key nor a token is repeated.
    ("Jm1hbmRhdG9yeSBrZXk/Pw==", "the text before = is not a known key"),
    ("ACL=4f5b9a0e-1d1c-4c55-9d3e-5f2a8f0c7b11", "ACL: the value must be"),
]


@pytest.mark.parametrize(("line", "key", "value"), READ)
def test_a_line_is_read(read, line, key, value):
    host = read(line)
    assert (host.problems, host.values[key], list(host.lines)) == ((), value, [key])


@pytest.mark.parametrize(("line", "reason"), REFUSED)
def test_a_wrong_line_is_named_and_the_next_one_is_read(read, line, reason):
    host = read(b"\n" + (line if isinstance(line, bytes) else line.encode()) + b"\nREGISTRATOR_ENGINE=image\n")
    (problem,) = host.problems
    assert str(problem).startswith(f"{FILE}:2: {reason}")
    defaults = {key: each.value for key, each in host.built_in.keys.items()} | {"CONSUL_ACCESS": "open"}
    changed = {key: value for key, value in host.values.items() if value != defaults[key]}
    assert changed == {"REGISTRATOR_ENGINE": "image"} | ({problem.key: "?"} if problem.key.endswith("_FILE") else {})


@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize("mark", ["", "\ufeff"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_any_encoding_and_line_end_is_read(read, encoding, mark, end):
    host = read(f"{mark}# für später{end}{end}ACL=deny{end}ROLE=server".encode(encoding))
    assert (host.problems, host.lines, host.values["ACL"]) == ((), {"ACL": 3, "ROLE": 4}, "deny")


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        (b"#" * SIZE_LIMIT + b"\n", "is larger than 1 MB"),
        ("# a".encode("utf-16") + b"ROLE=server\n", "is UTF-16 only in part"),
        (b"x\n" * 50_000, "has more than 100 wrong lines"),
    ],
    ids=["large", "mixed", "wrong"],
)
def test_a_file_that_cannot_be_read_keeps_the_protections(read, content, reason):
    host = read(content)
    assert [str(problem).startswith(f"{FILE}: {reason}") for problem in host.problems] == [True]
    assert host.unprotected


@pytest.mark.parametrize(
    ("make", "is_wrong"),
    [
        (Path.mkdir, True),
        (os.mkfifo, True),
        (lambda path: path.symlink_to("missing"), True),
        (lambda path: path.symlink_to(os.devnull), False),
        (lambda _: None, False),
    ],
)
def test_only_a_missing_or_masked_file_means_no_settings(read, make, is_wrong):
    root = read("").root
    Path(root + FILE).unlink()
    make(Path(root + FILE))
    host = load_host(root)
    assert ["cannot be read" in problem.reason for problem in host.problems] == [True] * is_wrong
    assert bool(host.unprotected) is is_wrong


def test_every_line_is_a_comment_or_sets_a_key_or_is_reported(read, request):
    host = read("")
    pieces = [*"\"' =#;\\$`{},:%\t\v\x1b\x85é\udcff01a", "export ", "10.0.0.1", "deny", "/a", "provider=", "::"]
    words = st.lists(st.sampled_from([*pieces, *host.built_in.keys]), max_size=7).map("".join)
    lines = words | st.builds("{}={}".format, st.sampled_from(list(host.built_in.keys)), words)

    @holds(request, lines)
    def _(line):
        found = with_settings(host, decode(f"# a\n{line}".encode("utf-8", "surrogateescape")))
        assert found.lines or found.problems or line.strip(" \t\v")[:1] in {"", "#", ";"}
        assert {problem.place for problem in found.problems} <= {f"{FILE}:2"}
        for key in found.lines if not found.problems else ():
            assert host.normalise(key, found.values[key]) == found.values[key]
