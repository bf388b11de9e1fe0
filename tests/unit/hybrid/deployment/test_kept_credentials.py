"""A rollout shows a kept credential as pending as soon as the hub has a new value for it."""

import pytest

from molecule.hybrid.recovery import rollout_overlay
from molecule.node.moves.site_holds import Ledger


@pytest.mark.parametrize(
    ("at_adoption", "now", "state"),
    [
        ("", {}, "kept"),
        ("first", {"key": "first"}, "kept"),
        ("", {"key": "second"}, "pending"),
        ("first", {"key": "second"}, "pending"),
    ],
)
def test_a_new_value_at_the_hub_ends_the_state_kept(at_adoption, now, state):
    view = {"site": "east", "credentials": [{"credential": name, "state": ""} for name in now]}
    ledger = Ledger(kept_credentials={"key": at_adoption})

    shown = rollout_overlay.add(view, "prod", ledger, None, now)

    assert [row["state"] for row in shown["credentials"]] == [state]
