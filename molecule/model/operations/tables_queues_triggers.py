"""Operations on key tables, queues and triggers."""

from typing import Any, TypedDict

from molecule.model.operations.base import (
    ActionOperation,
    NoArguments,
    ReadOperation,
    ReasonArguments,
)
from molecule.model.operations.scopes import Scope
from molecule.model.responses.partners import ExchangePage, PartnerPage
from molecule.model.responses.processes import TriggerPage, TriggerShape
from molecule.model.responses.queues_and_tables import (
    ItemPage,
    QueuePage,
    QueueSteered,
    RowPage,
    RowShape,
)

RowArguments = TypedDict(
    "RowArguments", {"value": Any, "unique": dict[str, str], "if": str, "equals": Any}, total=False
)


class RewindArguments(ReasonArguments, total=False):
    """The offset to rewind a trigger to."""

    to: str


LIST_TABLES = ReadOperation(
    "tables", whole_list=True, permission="table.list", scope=Scope.FILTERED, redact=False
)
LIST_ROWS = ReadOperation("rows", permission="row.list", scope=Scope.ENVIRONMENT, response=RowPage)
GET_ROW = ReadOperation("row", permission="row.read", scope=Scope.ENVIRONMENT, response=RowShape)
LIST_PARTNERS = ReadOperation(
    "partners", whole_list=True, permission="table.list", scope=Scope.FILTERED, response=PartnerPage
)
LIST_EXCHANGES = ReadOperation(
    "exchanges", permission="table.list", scope=Scope.ENVIRONMENT, response=ExchangePage
)
LIST_QUEUES = ReadOperation(
    "queues", whole_list=True, permission="queue.list", scope=Scope.FILTERED, response=QueuePage
)
LIST_QUEUE_ITEMS = ReadOperation(
    "items", permission="queue.items", scope=Scope.ENVIRONMENT, response=ItemPage
)
LIST_TRIGGERS = ReadOperation(
    "triggers",
    permission="trigger.list",
    scope=Scope.FILTERED,
    response=TriggerPage,
)
GET_TRIGGER = ReadOperation(
    "trigger", permission="trigger.read", scope=Scope.DEPLOYMENT, response=TriggerShape
)
PUT_ROW = ActionOperation(
    "table_put",
    RowArguments,
    idempotent=False,
    permission="row.put",
    scope=Scope.ENVIRONMENT,
    response=RowShape,
)
DELETE_ROW = ActionOperation(
    "table_delete",
    NoArguments,
    idempotent=False,
    permission="row.delete",
    scope=Scope.ENVIRONMENT,
    response=RowShape,
)
PAUSE_QUEUE = ActionOperation(
    "pause_queue",
    ReasonArguments,
    idempotent=True,
    permission="queue.pause",
    scope=Scope.ENVIRONMENT,
    response=QueueSteered,
)
RESUME_QUEUE = ActionOperation(
    "resume_queue",
    ReasonArguments,
    idempotent=True,
    permission="queue.resume",
    scope=Scope.ENVIRONMENT,
    response=QueueSteered,
)
PURGE_QUEUE = ActionOperation(
    "purge_queue",
    ReasonArguments,
    idempotent=False,
    permission="queue.purge",
    scope=Scope.ENVIRONMENT,
    response=QueueSteered,
)
PAUSE_TRIGGER = ActionOperation(
    "pause_trigger",
    ReasonArguments,
    idempotent=True,
    permission="trigger.pause",
    scope=Scope.DEPLOYMENT,
    response=TriggerShape,
)
RESUME_TRIGGER = ActionOperation(
    "resume_trigger",
    ReasonArguments,
    idempotent=True,
    permission="trigger.resume",
    scope=Scope.DEPLOYMENT,
    response=TriggerShape,
)
FIRE_TRIGGER = ActionOperation(
    "fire_trigger",
    ReasonArguments,
    idempotent=False,
    permission="trigger.fire",
    scope=Scope.DEPLOYMENT,
    response=TriggerShape,
)
REWIND_TRIGGER = ActionOperation(
    "rewind_trigger",
    RewindArguments,
    idempotent=False,
    permission="trigger.rewind",
    scope=Scope.DEPLOYMENT,
    response=TriggerShape,
)
