"""Operations on key tables, queues and triggers."""

from typing import Annotated, Any, Required, TypedDict

from pydantic import Field

from molecule.model.operations.declaration.base import (
    ActionOperation,
    NoArguments,
    ReadOperation,
    ReasonArguments,
)
from molecule.model.operations.declaration.coverage import HubOnly
from molecule.model.operations.declaration.parameters import (
    DEPLOYMENT_FILTERS,
    ENVIRONMENT,
    FRESH,
    PAGE,
    Parameter,
)
from molecule.model.operations.declaration.placement import (
    OPERATE,
    Local,
    Reach,
    Relayed,
)
from molecule.model.operations.declaration.routes import CustomRoute, JsonBody, Route, Segment
from molecule.model.operations.declaration.scopes import Scope
from molecule.model.responses.partners import ExchangePage, PartnerPage
from molecule.model.responses.processes import TriggerPage, TriggerShape
from molecule.model.responses.queues_and_tables import (
    ItemPage,
    QueuePage,
    QueueSteered,
    RowPage,
    RowShape,
)
from molecule.model.responses.sensitivity import (
    METADATA,
    BusinessKey,
    Metadata,
    Payload,
)
from molecule.model.schemas.tables import TablePage

RowArguments = TypedDict(
    "RowArguments",
    {
        "value": Payload[Any],
        "unique": BusinessKey[dict[str, str]],
        "if": Metadata[str],
        "equals": Payload[Any],
    },
    total=False,
)


class RewindArguments(ReasonArguments, total=False):
    """A request to rewind a trigger to an earlier offset."""

    to: Required[
        Annotated[
            Metadata[str],
            Field(
                min_length=1,
                description="Offset to rewind to: a timestamp for a schedule, a watermark "
                "value or `beginning` for `sql.watch`, or the name or digest of a failed file that "
                "a watched folder must read again.",
            ),
        ]
    ]


LIST_TABLES = ReadOperation(
    "tables",
    whole_list=True,
    permission="table.list",
    scope=Scope.FILTERED,
    response=TablePage,
    runs=OPERATE,
    query=(ENVIRONMENT, *PAGE),
    route=Route(
        "GET /tables",
        "List the non-empty key tables, by environment and name.",
    ),
)
LIST_ROWS = ReadOperation(
    "rows",
    permission="row.list",
    scope=Scope.ENVIRONMENT,
    response=RowPage,
    runs=Relayed(follows_environment=True, opt_in="operate", name_needs="business_keys"),
    query=PAGE,
    route=Route(
        "GET /tables/{environment}/{table}",
        "List the rows of a key table, ordered by key. Rows in the keyed store come last.",
        segments=(Segment("environment", 128),),
    ),
)
GET_ROW = ReadOperation(
    "row",
    permission="row.read",
    scope=Scope.ENVIRONMENT,
    response=RowShape,
    runs=Relayed(follows_environment=True, opt_in="operate", name_needs="business_keys"),
    query=(FRESH,),
    route=Route(
        "GET /tables/{environment}/{table}/{key:path}",
        "Get a row of a key table.",
        segments=(Segment("environment", 128),),
    ),
)
LIST_PARTNERS = ReadOperation(
    "partners",
    whole_list=True,
    permission="table.list",
    scope=Scope.FILTERED,
    response=PartnerPage,
    runs=Local.NOT_RELAYED,
    at_sites=HubOnly("The list of trading partners"),
    query=(ENVIRONMENT, *PAGE),
    route=Route(
        "GET /partners", "List the trading partners that have exchanges, by environment and name."
    ),
)
LIST_EXCHANGES = ReadOperation(
    "exchanges",
    permission="table.list",
    scope=Scope.ENVIRONMENT,
    response=ExchangePage,
    runs=Local.NOT_RELAYED,
    at_sites=HubOnly("The list of exchanges"),
    query=(Parameter("state", "State of the exchanges, such as `overdue`."), *PAGE),
    route=Route(
        "GET /partners/{environment}/{partner:path}",
        "List the exchanges with a trading partner, newest first.",
    ),
)
LIST_QUEUES = ReadOperation(
    "queues",
    whole_list=True,
    permission="queue.list",
    scope=Scope.FILTERED,
    response=QueuePage,
    runs=Relayed(follows_environment=True, opt_in=None),
    query=(ENVIRONMENT, *PAGE),
    route=Route("GET /queues", "List the non-empty queues, by environment and name."),
)
LIST_QUEUE_ITEMS = ReadOperation(
    "items",
    permission="queue.items",
    scope=Scope.ENVIRONMENT,
    response=ItemPage,
    runs=Relayed(follows_environment=True, opt_in=None),
    query=PAGE,
    route=Route(
        "GET /queues/{environment}/{queue:path}",
        "List the items in a queue, including those that an unfinished execution has taken.",
        segments=(Segment("environment", 1024), Segment("queue", 1024)),
    ),
)
LIST_TRIGGERS = ReadOperation(
    "triggers",
    permission="trigger.list",
    scope=Scope.FILTERED,
    response=TriggerPage,
    runs=Relayed(follows_environment=True, opt_in=None),
    query=(
        *DEPLOYMENT_FILTERS,
        Parameter(
            "state",
            "Comma-separated trigger states, such as `failing,waiting`.",
            sensitivity=METADATA,
        ),
        *PAGE,
    ),
    route=Route("GET /triggers", "List the triggers of deployed processes with their status."),
)
GET_TRIGGER = ReadOperation(
    "trigger",
    permission="trigger.read",
    scope=Scope.DEPLOYMENT,
    response=TriggerShape,
    runs=Relayed(follows_environment=True, opt_in=None),
    query=(FRESH,),
    route=Route(
        "GET /triggers/{environment}/{process}",
        "Get a trigger, including its node, its status and who paused it.",
    ),
)
PUT_ROW = ActionOperation(
    "table_put",
    RowArguments,
    idempotent=False,
    permission="row.put",
    scope=Scope.ENVIRONMENT,
    response=RowShape,
    runs=Relayed(
        follows_environment=True, opt_in="operate", reach=Reach.EVERY, name_needs="business_keys"
    ),
    route=CustomRoute("PUT /tables/{environment}/{table}/{key:path}"),
)
DELETE_ROW = ActionOperation(
    "table_delete",
    NoArguments,
    idempotent=False,
    permission="row.delete",
    scope=Scope.ENVIRONMENT,
    response=RowShape,
    runs=Relayed(
        follows_environment=True, opt_in="operate", reach=Reach.EVERY, name_needs="business_keys"
    ),
    route=Route(
        "DELETE /tables/{environment}/{table}/{key:path}",
        "Delete a row and return its last contents.",
        name="delete",
        segments=(Segment("environment", 128),),
    ),
)
PAUSE_QUEUE = ActionOperation(
    "pause_queue",
    ReasonArguments,
    idempotent=True,
    permission="queue.pause",
    scope=Scope.ENVIRONMENT,
    response=QueueSteered,
    runs=Relayed(follows_environment=True, opt_in="operate", reach=Reach.EVERY),
    route=Route(
        "POST /queues/{environment}/{name}/pause",
        "Pause delivery from a queue. New items are still stored.",
        tag="triggers",
        body=JsonBody("LeverBody"),
    ),
)
RESUME_QUEUE = ActionOperation(
    "resume_queue",
    ReasonArguments,
    idempotent=True,
    permission="queue.resume",
    scope=Scope.ENVIRONMENT,
    response=QueueSteered,
    runs=Relayed(follows_environment=True, opt_in="operate", reach=Reach.EVERY),
    route=Route(
        "POST /queues/{environment}/{name}/resume",
        "Resume delivery from a paused queue.",
        tag="triggers",
        body=JsonBody("LeverBody"),
    ),
)
PURGE_SITE_OUTBOX_ROUTE = CustomRoute(
    "POST /site-outbox/{environment}/{site}/{target_environment}/{process}/purge",
    client_name="PURGE_OUTBOX",
)
PURGE_QUEUE = ActionOperation(
    "purge_queue",
    ReasonArguments,
    idempotent=False,
    permission="queue.purge",
    scope=Scope.ENVIRONMENT,
    response=QueueSteered,
    runs=Relayed(follows_environment=True, opt_in="operate", reach=Reach.EVERY),
    route=Route(
        "POST /queues/{environment}/{name:path}/purge",
        "Permanently delete all items of a queue that no execution has taken.",
        tag="triggers",
        body=JsonBody("LeverBody"),
    ),
    other_routes=(PURGE_SITE_OUTBOX_ROUTE,),
)
PAUSE_TRIGGER = ActionOperation(
    "pause_trigger",
    ReasonArguments,
    idempotent=True,
    permission="trigger.pause",
    scope=Scope.DEPLOYMENT,
    response=TriggerShape,
    runs=Relayed(follows_environment=True, reach=Reach.STANDING, opt_in=None),
    route=Route(
        "POST /triggers/{environment}/{name}/pause",
        "Pause a trigger on all nodes until it is resumed, even across deployments.",
        body=JsonBody("LeverBody"),
    ),
)
RESUME_TRIGGER = ActionOperation(
    "resume_trigger",
    ReasonArguments,
    idempotent=True,
    permission="trigger.resume",
    scope=Scope.DEPLOYMENT,
    response=TriggerShape,
    runs=Relayed(follows_environment=True, reach=Reach.STANDING, opt_in=None),
    route=Route(
        "POST /triggers/{environment}/{name}/resume",
        "Resume a paused trigger. Whether it catches up on missed events depends on its type.",
        body=JsonBody("LeverBody"),
    ),
)
FIRE_TRIGGER = ActionOperation(
    "fire_trigger",
    ReasonArguments,
    idempotent=False,
    permission="trigger.fire",
    scope=Scope.DEPLOYMENT,
    response=TriggerShape,
    runs=OPERATE,
    route=Route(
        "POST /triggers/{environment}/{name}/fire",
        "Fire a schedule trigger once, immediately.",
        body=JsonBody("LeverBody"),
    ),
)
REWIND_TRIGGER = ActionOperation(
    "rewind_trigger",
    RewindArguments,
    idempotent=False,
    permission="trigger.rewind",
    scope=Scope.DEPLOYMENT,
    response=TriggerShape,
    runs=OPERATE,
    route=Route(
        "POST /triggers/{environment}/{name}/rewind",
        "Rewind a trigger to an earlier offset.",
        body=JsonBody("RewindBody"),
    ),
)
