"""What tests read from a host's programs."""

import pytest

from consul_docker_host.acceptance.host import records
from consul_docker_host.core.run import Result

REFUSED = ";; communications error to 169.254.1.1#53: connection refused\n"


@pytest.mark.parametrize(
    ("returncode", "printed", "expected"),
    [
        (0, "10.0.0.2\n10.0.0.3\n", ["10.0.0.2", "10.0.0.3"]),
        (0, REFUSED, []),
        (0, f"{REFUSED}10.0.0.2\n", ["10.0.0.2"]),
        (9, f"{REFUSED};; no servers could be reached\n", []),
    ],
    ids=["an answer", "the next server knows no name", "the next server answers", "no server answers"],
)
def test_a_complaint_of_dig_is_no_record(returncode, printed, expected):
    assert records(Result(argv=("dig",), returncode=returncode, stdout=printed, stderr="")) == expected
