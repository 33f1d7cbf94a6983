"""The rules for data files, which the builder and the hosts share."""

import pytest

from host_program.applications import data_files


@pytest.mark.parametrize(
    ("pattern", "named", "others"),
    [
        ("data", "data data/a/b", "database a/data"),
        ("./data/", "data data/a", "dat"),
        ("*.db", "a.db .a.db a.db/b", "a/b.db a.db-wal"),
        ("**/*.db", "a.db a/b/c.db", "a/b"),
        ("a/**/c", "a/c a/b/b/c/d", "a b/c"),
        ("a/**", "a/b a/b/c", "ab"),
    ],
)
def test_a_pattern_names_paths_from_the_top_and_all_below_them(pattern, named, others):
    assert [path for path in f"{named} {others}".split() if data_files.is_excluded(path, [pattern])] == named.split()


def test_a_directory_is_a_database_only_with_all_names_of_its_kind():
    assert data_files.database_in_directory({"CURRENT", "LOCK", "LOG"}) == "LevelDB"
    assert data_files.database_in_directory({"CURRENT", "LOG"}) == ""


def test_every_signature_is_within_the_bytes_that_callers_read():
    for kind, offset, signature in data_files.SIGNATURES:
        assert data_files.database_in_file((bytes(offset) + signature)[: data_files.HEAD_BYTES]) == kind
    assert data_files.database_in_file(b"") == ""


def test_a_journal_belongs_to_its_database():
    assert {data_files.main_file(f"a/b.db{end}") for end in ("", "-wal", "-shm", "-journal", ".wal")} == {"a/b.db"}
