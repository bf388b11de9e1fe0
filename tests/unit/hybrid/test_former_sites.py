"""Which sites may still run a trigger that has moved away from them."""

import pytest

from molecule.hybrid.moves.former_sites import unconfirmed
from molecule.node.moves.records import HeldSite


def north(actual="v1", *, held=False, **fields):
    processes = [{"process": "pay", "actual": actual, "held": held}]
    row = {"site": "north", "state": "offline", "connected": False, "age_ms": 5, "error_code": ""}
    return row | {"processes": processes} | fields


@pytest.mark.parametrize(
    ("row", "cause"),
    [
        (north(), "offline"),
        (north("", age_ms=None), "offline"),
        (north(state="waiting", connected=True), "not up to date"),
        (north(state="deployed"), None),
        (north(""), None),
        (north(held=True), None),
    ],
)
def test_an_attached_site_must_confirm_the_change(row, cause):
    assert dict(unconfirmed("pay", [row], {}, {})).get("north") == cause


def test_dropped_and_held_sites_count_only_if_they_may_have_the_trigger_on():
    dropped = {"east": ["pay"], "west": ["other"]}
    held = {
        "north": HeldSite(off=("pay",)),
        "south": HeldSite(on=("pay",)),
        "waiting": HeldSite(on=("pay",), held=("pay",)),
        "unreported": None,
    }
    assert dict(unconfirmed("pay", [north()], dropped, held)) == {
        "east": "dropped",
        "south": "held",
        "unreported": "held",
    }
