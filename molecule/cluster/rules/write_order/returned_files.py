"""Keep the age of a failed file, so that putting it back does not overwrite later files.

Within the dedup window, its executions are reruns, which have their own ages. The modification
time tells a returned file from a new delivery of the same content.
"""

from typing import Final, NamedTuple

import orjson

from molecule.cluster.rules import feature_gates
from molecule.cluster.rules.write_order import pages
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.execution import Execution
from molecule.cluster.state.records.write_log import DataAge

_SPACE: Final = "file_ages"


class _File(NamedTuple):
    modified_ms: int
    accepted_ms: int
    serial: int
    """That of the file's last execution, so that its lines can replace their own earlier writes."""
    has_failed: bool = False


def on_accepted(state: ClusterState, execution: Execution, modified_ms: int) -> None:
    """Note when a file was accepted, or give the execution of a returned file that age."""
    if state.rules_version < feature_gates.RECORD_GUARANTEES:
        return
    known, now = _get(state, execution.group), (execution.accepted_at_ms, execution.accepted_serial)
    if known and known.has_failed and known.modified_ms == modified_ms:
        execution.data_age = DataAge(known.accepted_ms, known.serial, *now, rank=now[1])
    else:
        _put(state, execution.group, _File(modified_ms, *now))


def on_settled(state: ClusterState, group: str, *, has_failed: bool) -> None:
    """Forget a file that has completed."""
    if (known := _get(state, group)) is None:
        return
    if has_failed:
        _put(state, group, known._replace(has_failed=True))
    else:
        state.keyed.delete(_SPACE, group.encode())


def _get(state: ClusterState, group: str) -> _File | None:
    value = state.keyed.get(_SPACE, group.encode()) if state.keyed.count(_SPACE) else None
    return _File(*orjson.loads(value)) if value else None


def _put(state: ClusterState, group: str, file: _File) -> None:
    until_ms = file.accepted_ms + pages.KEPT_MS
    state.keyed.put(_SPACE, group.encode(), orjson.dumps(tuple(file)), expires_at_ms=until_ms)
