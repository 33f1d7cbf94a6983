"""Read a settings file in this process, on a host that has only the built-in values."""

import shutil

import pytest

from host_program.settings import FILE, LIBRARY, load_host


@pytest.fixture
def read(rendered, tmp_path):
    """Give a function that returns the host with a settings file of this content."""
    for directory in (LIBRARY, "/etc/default"):
        (tmp_path / directory[1:]).mkdir(parents=True)
    shutil.copy(f"{rendered}{LIBRARY}/defaults.json", f"{tmp_path}{LIBRARY}")

    def load(content):
        (tmp_path / FILE[1:]).write_bytes(content.encode() if isinstance(content, str) else content)
        return load_host(str(tmp_path))

    return load
