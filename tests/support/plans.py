"""After each deploy that succeeds in a test, the next plan must be empty."""

import json

# With these after its own words, a deploy prints the next plan.
NEXT_PLAN = ("--dry", "--json")


def assert_empty(result):
    """Assert that the result of a deploy with NEXT_PLAN would change nothing."""
    assert result.stdout.startswith("{"), result.output
    report = json.loads(result.stdout)
    assert report["plan"]["waves"] == [], json.dumps(report["plan"], indent=2)
    assert report["ok"], result.output


def deploys_in(block):
    """Return the lines of a block of shell that deploy."""
    return [line for line in block.splitlines() if line.startswith("cdh deploy ") and "--dry" not in line]
