"""The summary that the plan of a bulk action shows to the operator."""

from collections import Counter

import pytest

from molecule.model.errors import InvalidInput
from molecule.node.actions.executions.bulk_selection import (
    Selection,
    describe_consequences,
    select_items,
)


def test_a_plan_to_resolve_names_the_processes_whose_targets_can_be_asked() -> None:
    found = Selection(in_doubt=7, verifiable=Counter(refunds=4))

    answers, asking = describe_consequences("resolve", found, {"answer": "ask"})

    assert answers == "7 in-doubt effects get the answer ask"
    assert asking.startswith("4 of them have a `verify` (refunds 4): the answer `ask` is safe")


def test_a_plan_to_resolve_says_when_no_target_can_be_asked() -> None:
    result = describe_consequences("resolve", Selection(in_doubt=3), {"answer": "ask"})

    assert result[1] == "none of them has a `verify`: check their target systems manually"


async def test_empty_filter_is_refused_and_finds_nothing() -> None:
    filters = {"environment": "prod", "process": ""}
    with pytest.raises(InvalidInput, match="the filter process is empty"):
        await select_items(None, "cancel", filters, items_max=10)
