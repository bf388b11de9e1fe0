"""Operations on dead letters, and bulk actions."""

from typing import Any, TypedDict

from molecule.model.operations.base import ActionOperation, ReadOperation, ReasonArguments
from molecule.model.operations.scopes import Scope
from molecule.model.responses.bulk_actions import BulkItemPage, BulkPage, BulkShape
from molecule.model.responses.dead_letters import DeadLetter, DeadLetterPage

RedriveArguments = TypedDict(
    "RedriveArguments",
    {
        "document": Any,
        "from": str,
        "version": str | None,
        "repeat": bool,
        "overwrite": bool,
        "skip": list[str] | None,
        "reason": str,
        "plan": bool,
        "show": bool,
    },
    total=False,
)


class DiscardArguments(ReasonArguments, total=False):
    """With `show` set to false, the response has no documents."""

    show: bool


class BulkArguments(ReasonArguments, total=False):
    """The action to apply, the filter that selects its items, and its limits."""

    action: str
    filter: dict[str, str]
    plan: bool
    rate: str
    max: int | None
    options: dict[str, Any]
    id: str


LIST_DEAD_LETTERS = ReadOperation(
    "deadletters", permission="deadletter.list", scope=Scope.FILTERED, response=DeadLetterPage
)
GET_DEAD_LETTER = ReadOperation(
    "deadletter", permission="deadletter.read", scope=Scope.DEAD_LETTER, response=DeadLetter
)
# The payload guard also requires `payload.read`.
LIST_REJECTED_ROWS = ReadOperation(
    "rejected_rows", permission="deadletter.read", scope=Scope.EXECUTION, response=DeadLetterPage
)
LIST_BULK_ACTIONS = ReadOperation(
    "bulks", whole_list=True, permission="bulk.list", scope=Scope.FILTERED, response=BulkPage
)
GET_BULK_ACTION = ReadOperation(
    "bulk", permission="bulk.read", scope=Scope.BULK_ACTION, response=BulkShape
)
LIST_BULK_ITEMS = ReadOperation(
    "bulk_items", permission="bulk.items", scope=Scope.BULK_ACTION, response=BulkItemPage
)
DISCARD_DEAD_LETTER = ActionOperation(
    "discard",
    DiscardArguments,
    idempotent=True,
    permission="deadletter.discard",
    scope=Scope.DEAD_LETTER,
    response=DeadLetter,
)
REDRIVE_DEAD_LETTER = ActionOperation(
    "redrive",
    RedriveArguments,
    idempotent=True,
    permission="deadletter.redrive",
    scope=Scope.DEAD_LETTER,
    response=DeadLetter,
)
# Without a client-supplied id, a retry would start a second bulk action.
START_BULK_ACTION = ActionOperation(
    "begin_bulk",
    BulkArguments,
    idempotent=False,
    idempotent_with="id",
    permission="bulk.start",
    scope=Scope.BULK_SELECTION,
    response=BulkShape,
    needs_worker=True,
)
STOP_BULK_ACTION = ActionOperation(
    "stop_bulk",
    ReasonArguments,
    idempotent=True,
    permission="bulk.stop",
    scope=Scope.BULK_ACTION,
    response=BulkShape,
)
