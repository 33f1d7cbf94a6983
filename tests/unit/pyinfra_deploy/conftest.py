"""The deploy's tests use fake hosts."""

import tests.support.fake_hosts  # noqa: F401
