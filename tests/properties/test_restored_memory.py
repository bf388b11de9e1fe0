"""A voter that restarted has in memory what one has that did not, whatever the log was.

`test_any_log.py` asks whether both go on alike; this finds the difference before it matters.
"""

import random
from collections import OrderedDict
from dataclasses import fields, is_dataclass
from typing import Any, Final

from hypothesis import given, settings
from hypothesis import strategies as st

from molecule.cluster.apply import StateMachine
from molecule.cluster.state.due_times import DueTimes
from molecule.cluster.state.keyed_store import KeyedStore
from tests.properties import logs

_NOT_RESTORED: Final = {"ClusterState.shares", "ClusterState.turn", "Usage.token_last"}
"""Fair-share history, which only the leader's scheduler reads."""
_UNORDERED: Final = {"parked"}
"""Whoever reads it sorts."""


def _plain(value: Any) -> Any:
    """Values that compare by what they hold, and by order where that decides something."""
    if isinstance(value, DueTimes):
        return sorted(value.due(1 << 60))
    if isinstance(value, KeyedStore):
        return value.now_ms, value.keys_max, value.salt, value.counts, list(value.between())
    if is_dataclass(value) and not isinstance(value, type):
        return {
            one.name: _plain(set(found) if one.name in _UNORDERED else found)
            for one in fields(value)
            if f"{type(value).__name__}.{one.name}" not in _NOT_RESTORED
            for found in [getattr(value, one.name)]
        }
    if isinstance(value, OrderedDict):
        return [(name, _plain(one)) for name, one in value.items()]
    if isinstance(value, dict):
        return {name: _plain(one) for name, one in value.items()}
    return value


@settings(max_examples=40, deadline=None)
@given(st.integers(0, 2**32))
def test_a_restored_state_is_the_same_in_memory(seed: int) -> None:
    machine = StateMachine()
    for data in logs.seeded(seed, 80):
        machine.apply_entry(machine.index + 1, 1, data)
    rows = list(machine.rows())
    random.Random(seed).shuffle(rows)
    restored = StateMachine.restore(
        rows, index=machine.index, term=1, rolling_hash=machine.rolling_hash
    )
    assert _plain(restored.state) == _plain(machine.state)
    assert list(restored.state.executions) == list(machine.state.executions)
    for name, node in machine.state.nodes.items():
        assert list(restored.state.nodes[name].held) == list(node.held)
