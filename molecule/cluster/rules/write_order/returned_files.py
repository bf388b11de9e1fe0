"""Keep the age of a failed file, so that putting it back does not overwrite later files.

Within the dedup window, its executions are reruns, which have their own ages. The modification
time tells a returned file from a new delivery of the same content. An edited file has another
content, so only its name can identify it, and only if its trigger declares that.
"""

from typing import Final, NamedTuple

import orjson

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.write_order import pages
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.execution import Execution
from molecule.cluster.state.records.write_log import DataAge, Position

_SPACE: Final = "file_ages"
_NAMES: Final = "file_names"


class _File(NamedTuple):
    modified_ms: int
    accepted_ms: int
    serial: int
    """That of the file's last execution, so that its lines can replace their own earlier writes."""
    has_failed: bool = False
    name_key: str = ""
    """Its key among the names of the files that have not completed, in hexadecimal."""


def on_accepted(state: ClusterState, execution: Execution, modified_ms: int, name: bytes) -> None:
    """Note when a file was accepted, or give the execution of a returned file that age."""
    if state.rules_version < replay_table.WRITE_LOG:
        return
    known, now = _get(state, execution.group), (execution.accepted_at_ms, execution.accepted_serial)
    process = f"{execution.environment}/{execution.process}/".encode()
    name_key = name and state.keyed.digest(process + name)
    if known and known.has_failed and known.modified_ms == modified_ms:
        execution.data_age = DataAge(known.accepted_ms, known.serial, *now, rank=now[1])
    else:
        _put(state, execution.group, _File(modified_ms, *now, name_key=name_key.hex()))
    if name and (first := _first_with_name(state, execution, modified_ms, name_key)):
        execution.data_age = DataAge(*first, *now, rank=now[1])


def _first_with_name(
    state: ClusterState, execution: Execution, modified_ms: int, key: bytes
) -> Position | None:
    """Return the position of a failed file of the same name, or else note this file's."""
    delivery = f"{execution.group} {modified_ms}"
    if stored := state.keyed.get(_NAMES, key):
        first, accepted_ms, serial = orjson.loads(stored)
        if first != delivery:
            return accepted_ms, serial
    value = orjson.dumps((delivery, execution.accepted_at_ms, execution.accepted_serial))
    state.keyed.put(_NAMES, key, value, expires_at_ms=state.time_ms + pages.KEPT_MS)
    return None


def on_settled(state: ClusterState, group: str, *, has_failed: bool) -> None:
    """Forget a file that has completed."""
    if (known := _get(state, group)) is None:
        return
    if has_failed:
        _put(state, group, known._replace(has_failed=True))
    else:
        state.keyed.delete(_SPACE, group.encode())
        if known.name_key:
            state.keyed.delete(_NAMES, bytes.fromhex(known.name_key))


def _get(state: ClusterState, group: str) -> _File | None:
    value = state.keyed.get(_SPACE, group.encode()) if state.keyed.count(_SPACE) else None
    return _File(*orjson.loads(value)) if value else None


def _put(state: ClusterState, group: str, file: _File) -> None:
    until_ms = file.accepted_ms + pages.KEPT_MS
    fields = tuple(file) if file.name_key else file[:-1]  # A replay must write the same row.
    state.keyed.put(_SPACE, group.encode(), orjson.dumps(fields), expires_at_ms=until_ms)
