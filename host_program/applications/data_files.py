"""Recognise an application's data among its files. The builder uses this as well."""

from __future__ import annotations

import fnmatch
from collections.abc import Collection, Iterable

# How many of a file's first bytes `database_in_file` needs.
HEAD_BYTES = 32
# A directory with all of these names is one database, whose files only make sense together.
DIRECTORIES = (
    ("PostgreSQL", "PG_VERSION"),
    ("MySQL", "ibdata1"),
    ("MySQL", "mysql.ibd"),
    ("MariaDB", "aria_log_control"),
    ("MongoDB", "WiredTiger"),
    ("Redis", "appendonly.aof.manifest"),
    ("Elasticsearch", "node.lock"),
    ("ClickHouse", "metadata store uuid"),
    ("CouchDB", "_dbs.couch"),
    ("InfluxDB", "influxd.bolt"),
    ("Prometheus", "wal queries.active"),
    ("etcd", "snap wal"),
    ("Kafka", "meta.properties"),
    ("RabbitMQ", "schema.DAT"),
    ("MinIO", ".minio.sys"),
    ("LevelDB", "CURRENT LOCK"),
    ("Badger", "KEYREGISTRY"),
    ("LMDB", "data.mdb"),
)
# The offset and the bytes with which such a file begins.
SIGNATURES = (
    ("SQLite", 0, b"SQLite format 3\0"),
    ("Redis", 0, b"REDIS00"),
    ("Redis", 0, b"*2\r\n$6\r\nSELECT\r\n"),
    ("Valkey", 0, b"VALKEY0"),
    ("H2", 0, b"H:2,"),
    ("DuckDB", 8, b"DUCK"),
    ("Bolt", 16, b"\xed\xda\x0c\xed"),
)
# A file with such an ending belongs to the database whose name it extends.
COMPANIONS = ("-wal", "-shm", "-journal", ".wal")


def database_in_directory(names: Collection[str]) -> str:
    """Return the kind of database that a directory with these entries is; empty if it is none."""
    return next((kind for kind, markers in DIRECTORIES if all(name in names for name in markers.split())), "")


def database_in_file(head: bytes) -> str:
    """Return the kind of database that a file with these first bytes is; empty if it is none."""
    return next((kind for kind, offset, signature in SIGNATURES if head.startswith(signature, offset)), "")


def main_file(path: str) -> str:
    """Return the database file that a journal belongs to; any other path is returned as it is."""
    return next((path.removesuffix(ending) for ending in COMPANIONS if path.endswith(ending)), path)


def is_excluded(path: str, patterns: Iterable[str]) -> bool:
    """Return whether a pattern of `exclude` names this path of the application's directory, or a directory above it.

    A pattern begins at the application's directory, as in .dockerignore: * stays within a name, ** crosses directories.
    """
    parts = path.split("/")
    return any(_matches(parts, [part for part in each.split("/") if part not in {"", "."}]) for each in patterns)


def _matches(parts: list[str], pattern: list[str]) -> bool:
    if not pattern:
        return True
    if pattern[0] == "**":
        return any(_matches(parts[start:], pattern[1:]) for start in range(len(parts)))
    return bool(parts) and fnmatch.fnmatchcase(parts[0], pattern[0]) and _matches(parts[1:], pattern[1:])
