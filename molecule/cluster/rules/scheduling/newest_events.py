"""Remember the newest event of each concurrency key whose executions replace each other.

Arrival alone would let a late or resent event cancel its successor, and bring back what that
successor has withdrawn.
"""

from typing import Final, NamedTuple

from molecule.cluster.rules.scheduling import overlap_policy, run_queues
from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.cluster.state.replicated_limits import clamp_duration, clamp_instant
from molecule.model.records import source_versions
from molecule.wire.v1 import commands_pb2 as wire

_SPACE: Final = "newest_events"
_NEWEST_EVENT_RULES: Final = 13


class _Event(NamedTuple):
    record: str = ""
    """The digest of its record's key. The versions of different records cannot be compared."""
    version: str = ""
    execution: str = ""


def newer_than(state: ClusterState, version: Version, command: wire.SubmitExecution) -> str:
    """Return the execution of an event that is newer than the submission's, if one is known."""
    if not _is_tracked(state, version):
        return ""
    newest = _get(state, _key(state, version, command))
    if command.origin:
        return newest.execution if newest.execution != command.origin else ""
    is_older = (
        command.event_version
        and newest.record == _record(state, command)
        and source_versions.are_comparable(newest.version, command.event_version)
        and not source_versions.may_replace(newest.version, command.event_version)
    )
    return newest.execution if is_older else ""


def lacks_room(state: ClusterState, version: Version, command: wire.SubmitExecution) -> bool:
    """Return whether the submission's event would be a new key in a full store."""
    if not _is_new_event(state, version, command) or state.keyed.has_room():
        return False
    return not _get(state, _key(state, version, command)).execution


def remember(state: ClusterState, version: Version, command: wire.SubmitExecution) -> None:
    """Store an accepted event as the newest of its key."""
    if not _is_new_event(state, version, command):
        return
    key, record = _key(state, version, command), _record(state, command)
    former = _get(state, key)
    # An event without a version must not let an older one pass afterwards.
    newest = command.event_version or (former.version if former.record == record else "")
    kept_ms = max(
        version.dedup_window_ms or state.bounds.dedup_window_ms,
        clamp_duration(command.key_kept_ms),
        source_versions.KEPT_MS if newest else 0,
    )
    value = "\0".join(_Event(record, newest, command.execution)).encode()
    state.keyed.put(_SPACE, key, value, expires_at_ms=clamp_instant(state.time_ms + kept_ms + 1))


def _is_tracked(state: ClusterState, version: Version) -> bool:
    return (
        version.overlap == "replace"
        and state.rules_version >= _NEWEST_EVENT_RULES
        and run_queues.key_limit(state, version) == 1
    )


def _is_new_event(state: ClusterState, version: Version, command: wire.SubmitExecution) -> bool:
    """Return whether the submission is a listener's event that has a version or can be resent."""
    if not _is_tracked(state, version) or command.origin or command.trigger_token:
        return False
    is_named = bool(command.event_version or command.rerun_failed_before_ms)
    return is_named and bool(overlap_policy.effective_key(state, version, command))


def _key(state: ClusterState, version: Version, command: wire.SubmitExecution) -> bytes:
    key = overlap_policy.effective_key(state, version, command)
    return state.keyed.digest(f"{command.environment}\0{version.process}\0{key}".encode())


def _record(state: ClusterState, command: wire.SubmitExecution) -> str:
    return state.keyed.digest(command.event_record).hex()


def _get(state: ClusterState, key: bytes) -> _Event:
    value = state.keyed.get(_SPACE, key) if state.keyed.count(_SPACE) else None
    return _Event(*value.decode().split("\0", 2)) if value else _Event()
