"""Operations on key tables, queues and triggers."""

from typing import Any, TypedDict

from molecule.model.operations.base import (
    ActionOperation,
    NoArguments,
    ReadOperation,
    ReasonArguments,
)
from molecule.model.operations.scopes import Scope

RowArguments = TypedDict(
    "RowArguments", {"value": Any, "unique": dict[str, str], "if": str, "equals": Any}, total=False
)


class RewindArguments(ReasonArguments, total=False):
    """The offset to rewind a trigger to."""

    to: str


LIST_TABLES = ReadOperation(
    "tables", whole_list=True, permission="table.list", scope=Scope.FILTERED, redact=False
)
LIST_ROWS = ReadOperation("rows", permission="row.list", scope=Scope.ENVIRONMENT, redact=True)
GET_ROW = ReadOperation("row", permission="row.read", scope=Scope.ENVIRONMENT, redact=True)
LIST_QUEUES = ReadOperation(
    "queues", whole_list=True, permission="queue.list", scope=Scope.FILTERED, redact=True
)
LIST_QUEUE_ITEMS = ReadOperation(
    "items", permission="queue.items", scope=Scope.ENVIRONMENT, redact=True
)
LIST_TRIGGERS = ReadOperation(
    "triggers", whole_list=True, permission="trigger.list", scope=Scope.FILTERED, redact=True
)
GET_TRIGGER = ReadOperation(
    "trigger", permission="trigger.read", scope=Scope.DEPLOYMENT, redact=True
)
PUT_ROW = ActionOperation(
    "table_put",
    RowArguments,
    idempotent=False,
    permission="row.put",
    scope=Scope.ENVIRONMENT,
    redact=True,
)
DELETE_ROW = ActionOperation(
    "table_delete",
    NoArguments,
    idempotent=False,
    permission="row.delete",
    scope=Scope.ENVIRONMENT,
    redact=True,
)
PAUSE_QUEUE = ActionOperation(
    "pause_queue",
    ReasonArguments,
    idempotent=True,
    permission="queue.pause",
    scope=Scope.ENVIRONMENT,
    redact=True,
)
RESUME_QUEUE = ActionOperation(
    "resume_queue",
    ReasonArguments,
    idempotent=True,
    permission="queue.resume",
    scope=Scope.ENVIRONMENT,
    redact=True,
)
PURGE_QUEUE = ActionOperation(
    "purge_queue",
    ReasonArguments,
    idempotent=False,
    permission="queue.purge",
    scope=Scope.ENVIRONMENT,
    redact=True,
)
PAUSE_TRIGGER = ActionOperation(
    "pause_trigger",
    ReasonArguments,
    idempotent=True,
    permission="trigger.pause",
    scope=Scope.DEPLOYMENT,
    redact=True,
)
RESUME_TRIGGER = ActionOperation(
    "resume_trigger",
    ReasonArguments,
    idempotent=True,
    permission="trigger.resume",
    scope=Scope.DEPLOYMENT,
    redact=True,
)
FIRE_TRIGGER = ActionOperation(
    "fire_trigger",
    ReasonArguments,
    idempotent=False,
    permission="trigger.fire",
    scope=Scope.DEPLOYMENT,
    redact=True,
)
REWIND_TRIGGER = ActionOperation(
    "rewind_trigger",
    RewindArguments,
    idempotent=False,
    permission="trigger.rewind",
    scope=Scope.DEPLOYMENT,
    redact=True,
)
