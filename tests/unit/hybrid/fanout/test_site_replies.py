"""A hub claims only what its sites have confirmed."""

from functools import partial

import pytest

from molecule.hybrid.fanout import totals
from molecule.hybrid.fanout.replies import Replies
from molecule.hybrid.fanout.report_hints import HintRequest, rules_out
from molecule.model.errors import Forbidden, LinkDown, OutcomeUnknown, SitesIncomplete
from molecule.rpc import error_codec


@pytest.mark.parametrize(
    ("applied", "errors", "raised", "outcomes"),
    [
        ("", [LinkDown, Forbidden], LinkDown, "not_applied not_applied"),
        ("", [LinkDown, OutcomeUnknown], SitesIncomplete, "not_applied unknown"),
        ("a", [LinkDown] * 200, SitesIncomplete, "applied" + " not_applied" * 200),
    ],
    ids=["nowhere", "perhaps", "partly"],
)
def test_an_error_is_definite_only_if_nothing_changed(applied, errors, raised, outcomes):
    replies = Replies(
        {name: {} for name in applied},
        {f"s{number}": error("cause " * 100) for number, error in enumerate(errors)},
    )
    with pytest.raises(raised) as caught:
        replies.require_applied()
    received = error_codec.decode_error(error_codec.encode_error(caught.value))
    assert [one["outcome"] for one in received.facts["site_results"]] == outcomes.split()


def test_a_malformed_summary_hides_only_its_own_site():
    valid = {"items": [{"last_at_ms": 5}], "causes": 1, "failed": 2}
    replies = Replies({"hub": valid, "east": valid, "west": {**valid, "failed": None}})
    assert replies.combine(partial(totals.failures, limit=9))["failed"] == 4
    assert list(replies.errors) == ["west"]


@pytest.mark.parametrize(
    ("wanted", "listed", "parked", "shared", "is_skipped"),
    [
        ("FAILED", "COMPLETED", 1, "*", True),
        ("FAILED", "FAILED", 0, "*", False),
        ("FAILED", "COMPLETED", 0, "prod", False),
        ("FAILED", "", 0, "*", False),
        ("IN_DOUBT", "FAILED", 0, "*", True),
        ("IN_DOUBT", "COMPLETED", 1, "*", False),
        ("IN_DOUBT PENDING", "COMPLETED", 0, "*", False),
    ],
)
def test_a_report_saves_a_call_only_if_it_is_conclusive(wanted, listed, parked, shared, is_skipped):
    report = {
        "policy": {"environments": [shared]},
        "environments": [{"parked": parked}],
        "executions": [{"state": state} for state in listed.split()],
    }
    assert rules_out(report, HintRequest(states=wanted.split())) is is_skipped
