"""Check in every state machine test that each changed row is marked dirty.

An unmarked change never reaches the disk, so the voter would diverge after a restart.
"""

from weakref import WeakKeyDictionary

import pytest

from molecule.cluster.apply import StateMachine
from molecule.cluster.snapshot import state_encoder
from molecule.cluster.state.entry_changes import DirtyMarks, EntryResult

ROWS_MAX = 200
"""Larger states take too long to be compared at each entry."""

Stored = dict[tuple[str, str], bytes | None]


def _stored(machine: StateMachine) -> Stored:
    return {(table, key): value for table, key, value in machine.rows()}


@pytest.fixture(autouse=True)
def _each_changed_row_is_marked(monkeypatch: pytest.MonkeyPatch) -> None:
    apply = StateMachine.apply_entry
    marks_of: WeakKeyDictionary[StateMachine, DirtyMarks] = WeakKeyDictionary()

    def checked(machine: StateMachine, index: int, term: int, entry: bytes) -> EntryResult:
        if len(machine.state.executions) + len(machine.state.ended) > ROWS_MAX:
            return apply(machine, index, term, entry)
        stored = _stored(machine)
        known = marks_of.get(machine)
        earlier = dict(known.marks) if known is not None else {}
        if known is not None:
            known.marks.clear()
        result = apply(machine, index, term, entry)
        dirty = marks_of[machine] = result.changes.dirty
        for table, key in dirty.marks:
            value = state_encoder.encode(machine.state, table, key)
            stored.pop((table, key), None)
            if value is not None:
                stored[table, key] = value
        dirty.marks = {**earlier, **dirty.marks}
        now = _stored(machine)
        unmarked = [
            name for name in stored.keys() | now.keys() if stored.get(name) != now.get(name)
        ]
        assert not unmarked, f"changed without a mark: {sorted(unmarked)[:5]}"
        return result

    monkeypatch.setattr(StateMachine, "apply_entry", checked)
