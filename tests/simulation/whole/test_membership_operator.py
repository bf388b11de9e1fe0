"""On how many disks a document must be while machines come and go."""

import random
from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest

from tests.simulation.clock import EventQueue
from tests.simulation.whole.membership_operator import MembershipOperator


def _changes(voters: int) -> tuple[MembershipOperator, EventQueue]:
    """Of a cluster that had its last change at the beginning."""
    queue = EventQueue()
    site: Any = SimpleNamespace(queue=queue, hosts={})
    founders = tuple(f"n{number}" for number in range(voters))
    nothing: Any = lambda *_: None  # noqa: E731 - whatever is asked or told
    changes = MembershipOperator(
        site,
        random.Random(0),
        founders,
        ask=nothing,
        switch_off=nothing,
        changed=nothing,
        kinds=(),
        from_s=0.0,
    )
    return changes, queue


@pytest.mark.parametrize(("voters", "majority", "half"), [(3, 2, 2), (4, 3, 2), (5, 3, 3)])
def test_a_new_document_is_on_a_majority_of_those_who_vote_for_long(
    voters: int, majority: int, half: int
) -> None:
    changes, queue = _changes(voters)

    queue.run_next(60.0)

    assert changes.needed(is_new=True) == majority
    assert changes.needed(is_new=False) == half


def test_a_document_stored_just_after_a_membership_change_needs_half_of_the_voters() -> None:
    changes, queue = _changes(4)

    queue.run_next(1.0)

    assert changes.needed(is_new=True) == 2


@pytest.mark.parametrize(("index", "needed"), [(0, 2), (7, 3)])
def test_a_change_is_new_as_long_as_a_node_has_not_heard_of_it(index: int, needed: int) -> None:
    changes, queue = _changes(4)
    changes.committed = replace(changes.committed, index=7)
    known = replace(changes.committed, index=index)
    host: Any = SimpleNamespace(view=SimpleNamespace(configuration=known, committed=known))
    queue.run_next(60.0)

    changes.saw(host)

    assert changes.needed(is_new=True) == needed


def test_a_lost_disk_has_one_less() -> None:
    changes, queue = _changes(4)
    queue.run_next(60.0)

    changes.emptied = "n0"

    assert changes.needed(is_new=True) == 2
