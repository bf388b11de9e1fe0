"""The request with which several steps write a batch of messages in the order of the messages."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple, Protocol

from molecule.component.contract import CallContext, Receipt, Reply, Request
from molecule.model.naming.ids import EffectKey
from molecule.model.types.field_types import FieldTypes


class OrderedOperation(Protocol):
    """An operation with the capability `writes_in_order`."""

    async def perform_in_order(
        self, client: Any, request: OrderedRequest, call: CallContext
    ) -> OrderedReply:
        """Apply the changes of any such steps on one connection in order, or apply none.

        An error may name the failing change with `blame_row`, or list with `refuse_rows` those that
        fail whatever the others do. An operation that cannot roll back, or cannot record the
        changes under `request.scope`, raises `refuse_batches`.
        """
        ...


@dataclass(frozen=True, slots=True, eq=False)
class WritingStep:
    """A step, and the parts of `CallContext` that differ between steps."""

    path: str
    operation: Any
    peers: Sequence[Any]
    """The operations of all writing steps of the process."""
    key_scope: str


class Change(NamedTuple):
    """The request that a step has prepared for one document."""

    step: WritingStep
    document: str
    body: Any
    types: FieldTypes
    effect_key: EffectKey
    number: int = 0
    """Identifies the change among those of its execution, in every attempt."""

    @property
    def rows(self) -> Sequence[Any]:
        """The rows that the request sends."""
        return self.body if isinstance(self.body, list) else (self.body,)

    @property
    def row_count(self) -> int:
        """The number of rows that the request sends."""
        return len(self.body) if isinstance(self.body, list) else 1


@dataclass(frozen=True, slots=True)
class OrderedRequest(Request):
    """A request for `perform_in_order`."""

    changes: Sequence[Change] = ()
    scope: str = ""
    """If set, the target must apply each change's `number` only once within this scope."""


@dataclass(frozen=True, slots=True)
class OrderedReply(Reply):
    """The result of `perform_in_order`."""

    receipts: Mapping[int, Receipt | None] = field(default_factory=dict)
    """The receipt of each change, by index, unless the target has simply accepted all its rows."""
