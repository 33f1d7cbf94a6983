"""The resolver's decision for each kind of evidence and blocker."""

import itertools

import pytest

from host_program.dns.blockers import Blocker
from host_program.dns.mode import Evidence, Mode, Owner, decide

ADDRESS = "169.254.1.1"
FLAGS = ("has_resolved", "has_network_manager", "has_resolvconf", "is_fed_to_resolved", "is_stub", "is_hidden")
PLAIN, RESOLVED = Evidence(Owner.PLAIN), Evidence(Owner.RESOLVED, has_resolved=True)


def expected(seen: Evidence) -> Mode:
    """Decide for each owner separately."""
    without_owner = Mode.LEAVE if seen.target else Mode.LINE
    by_stub = Mode.RESOLVED if seen.has_resolved and seen.is_stub else Mode.LINE
    by_network_manager = by_stub if seen.is_fed_to_resolved else Mode.LINE
    by_resolvconf = Mode.LINE if seen.is_hidden else Mode.RESOLVCONF
    return {
        Owner.RESOLVED: Mode.RESOLVED if seen.has_resolved else without_owner,
        Owner.RESOLVCONF: by_resolvconf if seen.has_resolvconf else without_owner,
        Owner.NETWORK_MANAGER: by_network_manager if seen.has_network_manager else without_owner,
        Owner.MISSING: Mode.WAIT if seen.has_resolved or seen.has_network_manager or seen.has_resolvconf else Mode.LINE,
        Owner.SYMLINK: Mode.LEAVE,
        Owner.PLAIN: by_stub,
    }.get(seen.owner, Mode.LINE)


@pytest.mark.parametrize("owner", Owner)
def test_every_combination_of_evidence(owner: Owner) -> None:
    targets = ["/run/file"] if owner is Owner.SYMLINK else ["", "/run/file"]
    for target, *flags in itertools.product(targets, *[(False, True)] * len(FLAGS)):
        seen = Evidence(owner, target=target, **dict(zip(FLAGS, flags, strict=True)))
        assert decide(seen, [], ADDRESS).mode is expected(seen), seen


@pytest.mark.parametrize(
    ("seen", "kinds", "mode"),
    [
        (PLAIN, "off port held command servers filter pods lan firewall", Mode.LINE_BLOCKED),
        (PLAIN, "loop unknown", Mode.LINE),
        (PLAIN._replace(has_resolved=True), "loop", Mode.LINE_BLOCKED),
        (PLAIN._replace(is_answering=True), "command", Mode.LINE),
        (PLAIN._replace(is_first_already=True), "servers filter", Mode.LINE),
        (RESOLVED, "off port held command", Mode.RESOLVED_BLOCKED),
        (RESOLVED, "servers filter", Mode.RESOLVED),
        (RESOLVED, "pods lan firewall loop", Mode.RESOLVED_BY_LINK),
        (RESOLVED._replace(can_route=False), "pods lan firewall loop", Mode.RESOLVED_BLOCKED),
        (Evidence(Owner.RESOLVCONF, has_resolvconf=True), "port pods", Mode.RESOLVCONF),
    ],
)
def test_each_blocker(seen: Evidence, kinds: str, mode: Mode) -> None:
    for kind in kinds.split():
        decision = decide(seen, [Blocker(kind, "x")], ADDRESS)
        assert (decision.mode, decision.cause) == (mode, kind if mode.value.endswith("blocked") else "")


def test_a_harmless_blocker_hides_no_later_one() -> None:
    decision = decide(RESOLVED, [Blocker("loop", "x"), Blocker("held", "named.service listens there")], ADDRESS)
    assert decision.reason == f"dnsmasq does not answer at {ADDRESS} (named.service listens there)"
