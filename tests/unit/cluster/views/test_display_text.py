"""Replicated strings are stored unchanged and reworded for display."""

from typing import Literal

import pytest

from molecule.cluster.views import display_text, override_views
from molecule.model.alerting.notifications import Notification
from tests.unit.cluster.builders import Replica


@pytest.mark.parametrize(
    ("kind", "stored", "displayed"),
    [
        ("leader", "leads instead of n1", "became leader, replacing n1"),
        ("upgrade", "runs 0.2.0 instead of 0.1.0", "changed from version 0.1.0 to 0.2.0"),
        ("lever", "stopped, what ran is cancelled", "stopped; running executions cancelled"),
        ("drain", "drains, because it is about to stop", "draining before shutdown"),
        ("lever", "paused", "paused"),
        ("watchdog", "leads", "leads"),
    ],
)
def test_a_change_is_translated_by_its_kind_and_whole_text(
    kind: str, stored: str, displayed: str
) -> None:
    assert display_text.change(kind, stored) == displayed


def test_the_view_of_a_change_differs_from_its_stored_text() -> None:
    state = Replica().state
    stored = [entry.text for entry in state.controls.history.values() if entry.kind == "node"]
    shown = override_views.list_changes(state, filters={"kind": "node"}, limit=1)
    assert stored[-1].startswith("is new, software ")
    assert shown[0]["text"].startswith("registered for the first time, version ")


@pytest.mark.parametrize(
    ("kind", "displayed"),
    [
        ("deadline", "orders produced an unexpected number of documents (2 times)"),
        ("alert", "orders gave an odd number of documents (2 times)"),
    ],
)
def test_only_deadline_notifications_are_reworded(
    kind: Literal["deadline", "alert"], displayed: str
) -> None:
    stored = Notification(
        id="n",
        kind=kind,
        name="DeadlineBreached",
        severity="page",
        state="firing",
        title="orders gave an odd number of documents (2 times)",
        text="",
        labels={},
        environment="test",
        runbook="",
        at_ms=1,
    )
    assert display_text.notification(stored).title == displayed
