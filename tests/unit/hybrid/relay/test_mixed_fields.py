"""A field that joins several kinds of data shares each kind only with its own opt-in."""

import pytest

from molecule.hybrid.relay.response_filter import Disclosure
from molecule.model.responses.administration.cluster import GroupShape
from molecule.model.responses.next_steps import NextStep
from molecule.scheduler.explanations.next_steps import FailedStep, next_step

DETAILS = {"key": "K-1", "file": "anna.csv", "file_line": "3", "column": "diagnosis"}
ALL = ("error_messages", "business_keys", "structure")


@pytest.mark.parametrize(
    ("shared", "visible"),
    [
        (("business_keys", "structure"), set()),
        (("error_messages",), {"row 3"}),
        (("error_messages", "business_keys"), {"row 3", "K-1", "anna.csv"}),
        (("error_messages", "structure"), {"row 3", "diagnosis"}),
        (ALL, {"row 3", "K-1", "anna.csv", "diagnosis"}),
    ],
)
def test_the_location_of_a_failure_has_only_the_shared_parts(shared, visible):
    step = next_step(FailedStep("prod", "load", "save", "value", DETAILS))

    view = Disclosure("east", shared, b"key").record(NextStep, step)

    for text in (view["location"], str(view)):
        assert {one for one in ("row 3", "K-1", "anna.csv", "diagnosis") if one in text} == visible


@pytest.mark.parametrize(
    ("process", "shared", "visible"),
    [
        ("imports", ALL[1:2], {"id", "name"}),
        ("replica", ALL[1:2], set()),
        ("replica", ALL[1:], {"id"}),
        ("replica", ALL, {"id", "name"}),
    ],
)
def test_only_the_groups_of_a_replication_need_more_than_business_keys(process, shared, visible):
    group = {"process": process, "id": "private", "name": "private"}

    view = Disclosure("east", shared, b"key", replications={"replica"}).record(GroupShape, group)

    assert {name for name, value in view.items() if value == "private"} == visible
