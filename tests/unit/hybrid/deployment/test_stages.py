"""The decisions of a staged rollout."""

from dataclasses import replace

from molecule.cluster.state.records.access import VALUE_BYTES_MAX
from molecule.hybrid.deployment.rollout_stages import (
    ROLLOUTS,
    Halt,
    Rollout,
    SiteProgress,
    advance,
    resume,
    start,
)
from molecule.node.access.records.site_attachment_records import Attachment

ATTACHMENT = Attachment(labels={"kind": "plant"}, stages=("a", "b"), soak_ms=100, failures_max=1)
NEW = Rollout("r1", ATTACHMENT.stages, started_at_ms=1, unproven_since_ms=1)
SOAKING = replace(NEW, soak_started_at_ms=10)


def sites(a, b="pending", c="pending", *, failures=0, seen_ms=0):
    return [
        SiteProgress("a", 0, a, failures, seen_ms),
        SiteProgress("b", 1, b),
        SiteProgress("c", 2, c),
    ]


def test_a_site_needs_its_name_or_all_labels_and_joins_the_first_matching_stage():
    attachment = Attachment(("x",), {"k": "1", "l": "2"}, ("x,ring=0", "k=1"))
    assert attachment.includes("x", {})
    assert attachment.includes("y", {"k": "1", "l": "2", "m": "3"})
    assert not attachment.includes("y", {"k": "1"})
    assert not Attachment(("x",)).includes("y", {"k": "1"})
    labels = ({"ring": "0", "k": "1"}, {"k": "1"}, {})
    assert [attachment.stage_of("y", each) for each in labels] == [0, 1, 2]


def test_an_offline_site_holds_its_stage():
    assert advance(NEW, ATTACHMENT, sites("unknown"), 10_000) == NEW
    assert NEW.reaches(0)
    assert not NEW.reaches(1)


def test_the_next_stage_starts_only_when_the_site_is_heard_from_after_the_soak():
    assert advance(NEW, ATTACHMENT, sites("deployed"), 10) == SOAKING
    assert advance(SOAKING, ATTACHMENT, sites("deployed", seen_ms=109), 500) == SOAKING
    later = advance(SOAKING, ATTACHMENT, sites("deployed", failures=1, seen_ms=110), 500)
    assert later == replace(NEW, stage=1)


def test_failures_above_the_threshold_halt_until_resumed():
    halted = advance(SOAKING, ATTACHMENT, sites("deployed", failures=2, seen_ms=110), 500)
    assert halted.halt == Halt("failures", "a")
    assert not halted.reaches(0)
    assert advance(halted, ATTACHMENT, sites("deployed", seen_ms=900), 900) == halted
    resumed = advance(resume(halted), ATTACHMENT, sites("deployed", failures=2), 900)
    assert (resumed.stage, resumed.halt) == (1, None)


def test_a_refusal_halts_across_a_failover_and_ends_when_the_site_accepts():
    halted = advance(NEW, ATTACHMENT, sites("refused"), 10)
    assert halted.halt == Halt("refused", "a")
    assert halted.reaches(0)
    assert advance(halted, ATTACHMENT, sites("unknown", "unknown", "unknown"), 10) == halted
    assert advance(halted, ATTACHMENT, sites("deployed"), 10) == SOAKING


def test_a_rollback_that_later_stages_already_have_needs_no_soak():
    assert advance(NEW, ATTACHMENT, sites(*["deployed"] * 3), 10).is_in_last_stage


def test_an_empty_stage_is_skipped():
    assert advance(NEW, ATTACHMENT, sites("pending")[2:], 10).stage == 2


def test_a_new_release_starts_again_but_keeps_watching_unproven_changes():
    halted = replace(NEW, halt=Halt("failures", "a"))
    assert start(halted, "r1", ATTACHMENT, 50) is halted
    assert start(halted, "r2", ATTACHMENT, 50) == Rollout("r2", ATTACHMENT.stages, 50, 1)
    assert start(replace(NEW, stage=2), "r2", ATTACHMENT, 50).unproven_since_ms == 50
    assert start(halted, "r1", replace(ATTACHMENT, stages=("a",)), 50).started_at_ms == 1


def release(previous, *parts):
    """Start a release after storing the previous rollout, as a failover of the hub would."""
    stored = previous and ROLLOUTS.decode(ROLLOUTS.put("prod", previous))
    return start(stored, "+".join(parts), ATTACHMENT, 1, parts)


def completed(previous, *parts):
    return resume(resume(release(previous, *parts)))


def test_a_rollback_skips_the_stages_but_the_bad_version_does_not():
    bad = completed(completed(None, "a1", "b1"), "a2", "b1")
    rollback = release(bad, "a1", "b1")
    assert rollback.reaches(2)
    assert release(rollback, "a1", "b1") == rollback
    assert release(rollback, "a2", "b1").stage == 0


def test_a_rollback_ends_a_halt_and_keeps_later_proven_changes():
    latest = completed(completed(completed(None, "a1", "b1"), "a2", "b1"), "a2", "b2")
    halted = replace(release(latest, "a3", "b2"), halt=Halt("failures", "a"))
    assert release(halted, "a1", "b2").reaches(2)


def test_a_rollback_carries_no_unproven_change_past_the_stages():
    soaking = release(completed(completed(None, "a1", "b1"), "a2", "b1"), "a2", "b2")
    assert release(soaking, "a1", "b2").stage == 0
    assert release(release(soaking, "a2", "b3"), "a2", "b2").stage == 0


def test_the_largest_rollout_fits_in_a_record():
    rollout = None
    for first in (0, 2000, 4000):
        parts = tuple(f"{number:012}" for number in range(first, first + 2000))
        rollout = resume(resume(start(rollout, str(first), ATTACHMENT, 1, parts)))
    assert len(ROLLOUTS.put("prod", rollout).value) < VALUE_BYTES_MAX
