"""Read and write the replicated records of access control as typed values."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from pydantic import TypeAdapter

from molecule.access.policy import Actor
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.access import AccessRecord, AccessRecords
from molecule.node.replication import protobuf_conversion, rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.wire.v1 import commands_pb2 as c


@dataclass(frozen=True)
class RecordKind[ValueT]:
    """A kind of record, whose values are instances of a dataclass.

    Invariant: `name` and the field names are stored. A field added later needs a default.
    """

    name: str
    value_type: type[ValueT]

    @cached_property
    def _adapter(self) -> TypeAdapter[ValueT]:
        return TypeAdapter(self.value_type)

    def decode(self, record: AccessRecord) -> ValueT:
        """Return the typed value of a record."""
        return self._adapter.validate_json(record.value)

    def put(
        self, name: str, value: ValueT, *, expected: int | None = None, expires_at_ms: int = 0
    ) -> c.AccessChange:
        """Return a change that writes a record, if its version is `expected` (0 for absent)."""
        change = self.delete(name, expected=expected)
        change.value, change.expires_at_ms = self._adapter.dump_json(value), expires_at_ms
        return change

    def delete(self, name: str, *, expected: int | None = None) -> c.AccessChange:
        """Return a change that deletes a record, if its version is `expected`."""
        return c.AccessChange(
            kind=self.name,
            name=name,
            is_conditional=expected is not None,
            expected_version=expected or 0,
        )


class RecordStore:
    """Reads records from this node's replica, and commits changes through the leader."""

    def __init__(
        self, state: Callable[[], ClusterState], forwarder: Forwarder, now_ms: Callable[[], int]
    ) -> None:
        self._state, self._forwarder, self._now_ms = state, forwarder, now_ms
        self._decoded: dict[str, tuple[AccessRecords, int, Mapping[str, Any]]] = {}
        self._sources: dict[str, Mapping[str, AccessRecord]] = {}
        """The records from which each kind's values were decoded."""

    def get[ValueT](self, kind: RecordKind[ValueT], name: str) -> ValueT | None:
        """Return the value of a record, or None if it is absent or has expired."""
        record = self.record(kind, name)
        return None if record is None else kind.decode(record)

    def version(self, kind: RecordKind[Any], name: str) -> int:
        """Return the version to pass as `expected`, which is 0 for an absent record."""
        record = self.record(kind, name)
        return 0 if record is None else record.version

    def record(self, kind: RecordKind[Any], name: str) -> AccessRecord | None:
        """Return a record with its metadata, or None if it is absent or has expired."""
        state = self._state()
        record = state.access.get(kind.name, name)
        if record is None or 0 < record.expires_at_ms <= max(self._now_ms(), state.time_ms):
            return None
        return record

    def all[ValueT](self, kind: RecordKind[ValueT]) -> Mapping[str, ValueT]:
        """Return all values by name, including expired ones that have not been removed yet.

        The same mapping object is returned until the kind changes, so it can key a cache.
        """
        access = self._state().access
        serial = access.serials.get(kind.name, 0)
        cached = self._decoded.get(kind.name)
        if cached is None or cached[0] is not access or cached[1] != serial:
            records = access.kinds.get(kind.name, {})
            # Decoding a whole kind after each change would block the event loop.
            sources = self._sources.get(kind.name, {})
            values = {
                name: cached[2][name]
                if cached and sources.get(name) is record
                else kind.decode(record)
                for name, record in sorted(records.items())
            }
            self._sources[kind.name] = dict(records)
            cached = self._decoded[kind.name] = (access, serial, values)
        return cached[2]

    async def commit(
        self,
        actor: Actor,
        changes: Sequence[c.AccessChange],
        *,
        within_s: float,
        is_repeatable: bool = False,
    ) -> None:
        """Apply all changes or none. Raises `Conflict` if an expected version is outdated.

        This node's replica may lag behind afterwards. With `is_repeatable`, the changes are sent
        again after an unknown outcome.
        """
        change = c.ChangeAccess(changes=changes, actor=protobuf_conversion.actor_to_wire(actor))
        command = c.Command(version=1, change_access=change)
        result = await self._forwarder.propose_with_retry(
            [command], within_s=within_s, repeat_unknown=is_repeatable
        )
        rejections.require_applied(result)
