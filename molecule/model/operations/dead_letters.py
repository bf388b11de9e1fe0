"""Operations on dead letters, and bulk actions."""

from typing import Annotated, Any, Literal, Required, TypedDict

from pydantic import Field

from molecule.model.operations.declaration.base import (
    ActionOperation,
    Audited,
    ReadOperation,
    ReasonArguments,
)
from molecule.model.operations.declaration.parameters import (
    CURSOR,
    ENVIRONMENT,
    FRESH,
    PAGE,
    PROCESS,
    Parameter,
)
from molecule.model.operations.declaration.placement import NeedsOptIn, Reach, Relayed
from molecule.model.operations.declaration.routes import CustomRoute, JsonBody, Route
from molecule.model.operations.declaration.scopes import Scope
from molecule.model.responses.bulk_actions import BulkItemPage, BulkPage, BulkShape
from molecule.model.responses.dead_letters import DeadLetter, DeadLetterPage
from molecule.model.responses.sensitivity import (
    BUSINESS_KEY,
    METADATA,
    BusinessKey,
    ErrorText,
    FilteredAs,
    Metadata,
    Payload,
)
from molecule.model.schemas.requests import DiscardBody

RedriveArguments = TypedDict(
    "RedriveArguments",
    {
        "document": Payload[Any],
        "from": Metadata[str],
        "version": Metadata[str | None],
        "repeat": Metadata[bool],
        "overwrite": Metadata[bool],
        "skip": Metadata[list[str] | None],
        "reason": Metadata[str],
        "plan": Metadata[bool],
        "show": Metadata[bool],
    },
    total=False,
)


class DiscardArguments(ReasonArguments, total=False):
    """With `show` set to false, the response has no documents."""

    show: Metadata[bool]


class BulkFilter(TypedDict, total=False):
    """The conditions that select the items of a bulk action."""

    environment: Metadata[str]
    environments: Metadata[str]
    process: Metadata[str]
    execution: Metadata[str]
    state: Metadata[str]
    step: Metadata[str]
    error_code: Metadata[str]
    error_class: Metadata[str]
    superseded: Metadata[str]
    since: Metadata[str]
    until: Metadata[str]
    key: BusinessKey[str]
    error: ErrorText[str]


BulkOptions = TypedDict(
    "BulkOptions",
    {
        "answer": Metadata[str],
        "from": Metadata[str],
        "version": Metadata[str],
        "repeat": Metadata[bool],
        "overwrite": Metadata[bool],
        "rows": Annotated[Metadata[str], NeedsOptIn("operate")],
        "skip": Metadata[list[str]],
        "dismiss": Metadata[bool],
    },
    total=False,
)


class BulkArguments(ReasonArguments, total=False):
    """A request to apply an action to all executions or dead letters that match a filter."""

    action: Required[
        Metadata[
            Literal["cancel", "retry", "resolve", "release", "fail", "redrive", "discard", "repair"]
        ]
    ]
    filter: Required[
        Annotated[
            dict[str, str],
            FilteredAs(BulkFilter),
            Field(
                description="Selects the items. Keys: process, environment, environments "
                "(separated by commas), state, step, error, "
                "error_code, key, execution, superseded (`true` or `false`), since "
                "and until (Unix milliseconds)."
            ),
        ]
    ]
    plan: Annotated[
        Metadata[bool],
        Field(
            default=False,
            description="If true, only report the number of matching items and the possible "
            "consequences.",
        ),
    ]
    rate: Annotated[
        Metadata[str],
        Field(
            default="",
            description="Maximum rate at which items are processed, such as `10/s` or `100/m`.",
        ),
    ]
    max: Annotated[
        Metadata[int],
        Field(ge=1, description="Maximum number of items to process. The oldest are chosen."),
    ]
    options: Annotated[
        dict[str, Any],
        FilteredAs(BulkOptions),
        Field(
            default_factory=dict,
            description="Options of the action: `answer` for resolve, and `from` for redrive. "
            "Retry, redrive and repair take `version`, `repeat`, `overwrite`, `skip` and "
            "`rows` (`stored` or `current`), and repair `dismiss`.",
        ),
    ]
    id: Annotated[
        Metadata[str],
        Field(
            default="",
            max_length=100,
            description="Idempotency key of the bulk action. A request with the same id refers to "
            "the same action.",
        ),
    ]


LIST_DEAD_LETTERS = ReadOperation(
    "deadletters",
    permission="deadletter.list",
    scope=Scope.FILTERED,
    response=DeadLetterPage,
    runs=Relayed(follows_environment=True, opt_in=None),
    query=(
        PROCESS,
        ENVIRONMENT,
        Parameter("execution", "Id of the execution.", sensitivity=METADATA),
        Parameter(
            "error_class",
            "Error class, such as `data` or `transient.unknown`.",
            sensitivity=METADATA,
        ),
        Parameter("error_code", "Error code.", sensitivity=METADATA),
        Parameter(
            "state",
            "State of the dead letter: `open`, `redriven` or `discarded`.",
            sensitivity=METADATA,
        ),
        Parameter(
            "key",
            "Concurrency key or business key of the execution that produced the dead letter.",
            sensitivity=BUSINESS_KEY,
        ),
        Parameter(
            "since",
            "Only documents that failed at or after this time (ISO 8601 with a time zone, or "
            "Unix milliseconds).",
            "instant",
            sensitivity=METADATA,
        ),
        Parameter(
            "until",
            "Only documents that failed before this time (ISO 8601 with a time zone, or Unix "
            "milliseconds).",
            "instant",
            sensitivity=METADATA,
        ),
        *PAGE,
    ),
    route=Route("GET /deadletters", "List dead letters, newest first.", name="dead_letters"),
)
GET_DEAD_LETTER = ReadOperation(
    "deadletter",
    permission="deadletter.read",
    scope=Scope.DEAD_LETTER,
    response=DeadLetter,
    runs=Relayed(follows_environment=True, opt_in=None),
    query=(FRESH,),
    route=Route(
        "GET /deadletters/{dead_letter}", "Get a dead letter with its document.", name="dead_letter"
    ),
)
# The payload guard also requires `payload.read`.
# The client waits long, because the gateway sorts up to a million rows before it sends the first.
LIST_REJECTED_ROWS = ReadOperation(
    "rejected_rows",
    permission="deadletter.read",
    scope=Scope.EXECUTION,
    response=DeadLetterPage,
    runs=Relayed(follows_environment=True, opt_in=None),
    query=(CURSOR,),
    route=CustomRoute(
        "GET /executions/{execution}/rejected-rows", client_name="EXPORT_REJECTED_ROWS", wait_s=600
    ),
)
LIST_BULK_ACTIONS = ReadOperation(
    "bulks",
    whole_list=True,
    permission="bulk.list",
    scope=Scope.FILTERED,
    response=BulkPage,
    runs=Relayed(follows_environment=True, opt_in=None),
    query=PAGE,
    route=Route(
        "GET /bulk-actions", "List the retained bulk actions, newest first.", tag="operations"
    ),
)
GET_BULK_ACTION = ReadOperation(
    "bulk",
    permission="bulk.read",
    scope=Scope.BULK_ACTION,
    response=BulkShape,
    runs=Relayed(follows_environment=True, opt_in=None),
    query=(FRESH,),
    route=Route(
        "GET /bulk-actions/{bulk}",
        "Get a bulk action's progress and its item counts by outcome.",
        tag="operations",
    ),
)
LIST_BULK_ITEMS = ReadOperation(
    "bulk_items",
    permission="bulk.items",
    scope=Scope.BULK_ACTION,
    response=BulkItemPage,
    runs=Relayed(follows_environment=True, opt_in=None),
    query=PAGE,
    route=Route(
        "GET /bulk-actions/{bulk}/items",
        "List the items of a bulk action with their outcomes.",
        name="items",
        tag="operations",
    ),
)
DISCARD_DEAD_LETTER = ActionOperation(
    "discard",
    DiscardArguments,
    idempotent=True,
    permission="deadletter.discard",
    scope=Scope.DEAD_LETTER,
    response=DeadLetter,
    runs=Relayed(follows_environment=True, opt_in=None),
    route=Route(
        "POST /deadletters/{dead_letter}/discard",
        "Discard a dead letter. Resolving the last one that holds a concurrency key releases it.",
        body=DiscardBody,
    ),
)
REDRIVE_DEAD_LETTER = ActionOperation(
    "redrive",
    RedriveArguments,
    idempotent=True,
    permission="deadletter.redrive",
    scope=Scope.DEAD_LETTER,
    response=DeadLetter,
    runs=Relayed(follows_environment=True, opt_in=None),
    route=CustomRoute("POST /deadletters/{dead_letter}/redrive"),
    audited=Audited.UNLESS_PLAN,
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
    runs=Relayed(follows_environment=True, reach=Reach.EVERY, opt_in=None),
    route=Route(
        "POST /bulk-actions",
        "Start a bulk action on all items that match a filter. It runs in the background.",
        name="begin",
        tag="operations",
        body=JsonBody("BulkBody"),
    ),
    audited=Audited.UNLESS_PLAN,
)
STOP_BULK_ACTION = ActionOperation(
    "stop_bulk",
    ReasonArguments,
    idempotent=True,
    permission="bulk.stop",
    scope=Scope.BULK_ACTION,
    response=BulkShape,
    runs=Relayed(follows_environment=True, reach=Reach.EVERY, opt_in=None),
    route=Route(
        "POST /bulk-actions/{bulk}/stop",
        "Stop a bulk action. Items that were already processed are not reverted.",
        name="stop",
        tag="operations",
        body=JsonBody("LeverBody"),
    ),
)
