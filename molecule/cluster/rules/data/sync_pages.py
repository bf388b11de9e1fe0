"""Keep the rows of each sync's links in the keyed store.

The worker arranges the rows (`molecule/model/sync/link_layout.py`), so that a voter does no work
for each link.

Reads need no commit: a run's first read waits for the leader's commit index, and later ones only if
the replica has another revision.

Invariant: only one running attempt changes a record type, and only from its current revision.
"""

import hashlib
from collections.abc import Iterator
from typing import Final, NamedTuple

from molecule.cluster.rules import standby_protection
from molecule.cluster.rules.executions import fencing
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.hashing import fingerprint
from molecule.model.naming.ids import ExecutionId, ProcessName, VersionId
from molecule.model.runtime.execution_states import ACTIVE
from molecule.model.runtime.versions.version_traits import SYNCS_RECORD
from molecule.model.sync import history_layout
from molecule.model.sync import link_layout as layout
from molecule.wire.v1 import sync_links_pb2 as wire

HEADS: Final = "sync_heads"
_ANSWER_BYTES: Final = 2 * 1024 * 1024
_CLEARED_AT_ONCE: Final = 1_000


class RecordType(NamedTuple):
    """A record type of a deployed sync."""

    environment: str
    process: str
    record: str

    @property
    def key(self) -> bytes:
        """The key of its head."""
        return "/".join(self).encode()

    @property
    def space(self) -> str:
        """The space of its other rows. The name is short, because each key repeats it."""
        return "sync:" + hashlib.blake2b(self.key, digest_size=12).hexdigest()


def head_of(state: ClusterState, name: RecordType) -> wire.LinksHead:
    """Return a record type's head, which is empty before its first write."""
    return wire.LinksHead.FromString(state.keyed.get(HEADS, name.key) or b"")


def heads(state: ClusterState, *scope: str) -> Iterator[tuple[RecordType, wire.LinksHead]]:
    """Yield the stored record types of the cluster, of an environment, or of a process in it."""
    prefix = "".join(f"{part}/" for part in scope).encode()
    for key, entry in state.keyed.scan(HEADS, prefix=prefix, limit=state.keyed.count(HEADS)):
        yield RecordType(*key.decode().split("/", 2)), wire.LinksHead.FromString(entry.value)


def read(state: ClusterState, request: wire.ReadLinks) -> wire.LinkRows:
    """Return the first of the requested rows."""
    name = RecordType(request.environment, request.process, request.record)
    head, space = head_of(state, name), name.space
    values, size_bytes = [], 0
    for key in request.keys:
        values.append(state.keyed.get(space, key) or b"")
        if (size_bytes := size_bytes + len(values[-1])) >= _ANSWER_BYTES:
            break
    summary = b"" if head.revision == request.revision else head.summary
    return wire.LinkRows(revision=head.revision, summary=summary, values=values)


def write_links(state: ClusterState, command: wire.WriteLinks, changes: Changes) -> Outcome:
    """Change a record type's rows, and return its new revision."""
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not fencing.may_intend(execution, command.token):
        return fencing.reject_stale(
            state, command.execution, command.token, changes, command_name="write_links"
        )
    if len(command.keys) != len(command.values) or not command.write_id:
        return Rejected("malformed")
    name = RecordType(execution.environment, execution.process, command.record)
    head = head_of(state, name)
    if head.write_id != command.write_id:
        if head.revision != command.revision or _has_other_writer(state, head, execution.id):
            return Rejected("sync_busy")
        if command.adds_links and not state.keyed.has_room(len(command.keys)):
            return Rejected("limit", {"limit": "stored_keys_max"})
        head = _store(state, name, command)
    answer = "standby" if standby_protection.is_protected(state) else ""
    if command.clears and state.keyed.count(name.space):
        answer = "more"
    return Applied(0, {"answer": answer, "value": f"{head.revision} {state.index}"})


def prune_links(state: ClusterState, command: wire.PruneLinks, _changes: Changes) -> Outcome:
    """Remove some rows of a record type that is no longer used."""
    name = RecordType(command.environment, command.process, command.record)
    if is_declared(state, name) or _has_open_execution(state, name):
        return Rejected("sync_busy")
    revision = head_of(state, name).revision
    _store(state, name, wire.WriteLinks(revision=revision, summary=command.summary, clears=True))
    if state.keyed.count(name.space):
        return Applied(0, {"answer": "more"})
    state.keyed.delete(HEADS, name.key)
    return Applied()


def is_declared(state: ClusterState, name: RecordType) -> bool:
    """Return whether the active version of the process has this record type."""
    deployment = state.deployments.get((name.environment, ProcessName(name.process)))
    if deployment is None or deployment.is_deleted:
        return False
    return _declares(state, name, deployment.version)


def _has_open_execution(state: ClusterState, name: RecordType) -> bool:
    return any(
        (one.environment, one.process) == name[:2]
        and one.state in ACTIVE
        and _declares(state, name, one.version)
        for one in state.executions.values()
    )


def _declares(state: ClusterState, name: RecordType, version: VersionId) -> bool:
    return SYNCS_RECORD + name.record in state.versions[ProcessName(name.process), version].traits


def _has_other_writer(state: ClusterState, head: wire.LinksHead, execution: str) -> bool:
    last = state.executions.get(ExecutionId(head.execution))
    return last is not None and last.id != execution and fencing.is_current(last, head.token)


def _store(state: ClusterState, name: RecordType, command: wire.WriteLinks) -> wire.LinksHead:
    space = name.space
    if command.clears:
        for key, _ in state.keyed.scan(space, limit=_CLEARED_AT_ONCE):
            state.keyed.delete(space, key)
    for key, value in zip(command.keys, command.values, strict=True):
        if value:
            state.keyed.put(space, key, value)
        else:
            state.keyed.delete(space, key)
    head = wire.LinksHead(
        revision=command.revision + 1,
        write_id=command.write_id,
        execution=command.execution,
        token=command.token,
        summary=command.summary,
    )
    state.keyed.put(HEADS, name.key, head.SerializeToString(deterministic=True))
    return head


def erase_link(state: ClusterState, environment: str, erased: wire.ErasedLink) -> None:
    """Replace a link or a history entry, unless it has changed. The next search then finds it."""
    name = RecordType(environment, erased.process, erased.record)
    if erased.is_history:
        number, slot = divmod(erased.position, history_layout.ROW_LINES_MAX)
        key = history_layout.row_key(number)
    else:
        number, slot = divmod(erased.position, layout.PAGE_LINKS)
        key = layout.page_key(number)
    lines = layout.page_lines(layout.unpack(state.keyed.get(name.space, key) or b""))
    if not any(lines[slot : slot + 1]) or fingerprint(lines[slot].decode()) != erased.digest:
        return
    lines[slot] = erased.replacement
    state.keyed.put(name.space, key, layout.pack(layout.page_content(lines), may_compress=False))
    # A running writer has cached the page, and must not write it back.
    head = head_of(state, name)
    head.revision, head.write_id = head.revision + 1, b""
    state.keyed.put(HEADS, name.key, head.SerializeToString(deterministic=True))
