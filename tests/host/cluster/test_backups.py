"""Which backups the timer removes."""

import os

import pytest

from host_program.cluster.backups import outdated

PREFIX = f"consul-docker-host-{os.uname().nodename}-"


def named(times):
    """Return the names of the backups at DAY-HOUR, separated by spaces."""
    return [f"{PREFIX}202601{each[:2]}T{each[3:]}0000Z.tar.gz" for each in times.split()]


@pytest.mark.parametrize(
    ("present", "new", "keep", "removed"),
    [
        pytest.param("01-01 01-13 02-01", "02-13", 3, "01-01", id="the oldest goes"),
        pytest.param("01-01 01-13", "02-01", 3, "", id="not too many"),
        pytest.param("01-01 01-13", "02-01", 1, "01-01 01-13", id="only the new one"),
        pytest.param("01-01 01-02 01-13", "02-01", 0, "", id="0 keeps all"),
        pytest.param("01-13 02-01 02-02 02-03", "02-04", 3, "02-02 02-03", id="frequent boots"),
        pytest.param("08-01 09-01", "01-01", 2, "08-01", id="the clock was set back"),
    ],
)
def test_the_new_backup_and_the_history_stay(present, new, keep, removed):
    assert outdated(named(f"{present} {new}"), named(new)[0], keep) == named(removed)


def test_other_files_stay():
    others = [
        "notes.tar.gz",
        f"{PREFIX}20200101T000000Z-manual.tar.gz",
        f"{PREFIX}20200101T000000Z.tar.gz.gpg",
        f"{PREFIX}2-20200101T000000Z.tar.gz",
    ]
    assert outdated(others, named("01-01")[0], 1) == []
