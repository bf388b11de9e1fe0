"""Operations on the tables that an `sql.replicate` trigger copies."""

from typing import Annotated, TypedDict

from pydantic import Field

from molecule.model.operations.declaration.base import (
    ActionOperation,
    ReadOperation,
    ReasonArguments,
)
from molecule.model.operations.declaration.parameters import (
    FRESH,
    Parameter,
)
from molecule.model.operations.declaration.placement import (
    OPERATE,
    Relayed,
)
from molecule.model.operations.declaration.routes import JsonBody, Route
from molecule.model.operations.declaration.scopes import Scope
from molecule.model.responses.data_movement.replications import ComparisonShape, ReplicationShape
from molecule.model.responses.sensitivity import (
    METADATA,
    Metadata,
)


class ReloadArguments(ReasonArguments):
    """A table to load again."""

    table: Annotated[
        Metadata[str], Field(min_length=1, description="Name of the table at the source.")
    ]


class ApprovalArguments(ReloadArguments):
    """Held columns that may be copied."""

    columns: Annotated[Metadata[list[str]], Field(min_length=1, max_length=1000)]


class ComparisonArguments(TypedDict, total=False):
    """The tables to compare."""

    tables: Annotated[
        Metadata[list[str]],
        Field(default_factory=list, description="Names at the source. By default, all tables."),
    ]


GET_REPLICATION = ReadOperation(
    "replication",
    permission="trigger.read",
    scope=Scope.DEPLOYMENT,
    response=ReplicationShape,
    runs=Relayed(follows_environment=True, opt_in=None),
    query=(FRESH,),
    route=Route(
        "GET /replications/{environment}/{process}",
        "Get the state, lag, error and held columns of each replicated table.",
    ),
)
APPROVE_COLUMNS = ActionOperation(
    "approve_columns",
    ApprovalArguments,
    idempotent=True,
    permission="replication.approve",
    scope=Scope.DEPLOYMENT,
    response=ReplicationShape,
    runs=OPERATE,
    route=Route(
        "POST /replications/{environment}/{process}/approve",
        "Allow held columns to be copied to the target.",
        body=JsonBody("ApproveColumnsBody"),
    ),
)
RELOAD_TABLE = ActionOperation(
    "reload_table",
    ReloadArguments,
    idempotent=False,
    permission="replication.reload",
    scope=Scope.DEPLOYMENT,
    response=ReplicationShape,
    runs=OPERATE,
    route=Route(
        "POST /replications/{environment}/{process}/reload",
        "Replace a target table with a new copy of its source.",
        body=JsonBody("ReloadTableBody"),
    ),
)
START_COMPARISON = ActionOperation(
    "start_comparison",
    ComparisonArguments,
    idempotent=True,
    permission="replication.compare",
    scope=Scope.DEPLOYMENT,
    response=ComparisonShape,
    runs=OPERATE,
    route=Route(
        "POST /replications/{environment}/{process}/compare",
        "Start comparing source and target by row counts and checksums.",
        body=JsonBody("CompareTablesBody"),
        wait_s=60,
    ),
)
GET_COMPARISON = ReadOperation(
    "comparison",
    permission="replication.compare",
    scope=Scope.DEPLOYMENT,
    response=ComparisonShape,
    runs=OPERATE,
    query=(Parameter("id", "ID that starting the comparison returned.", sensitivity=METADATA),),
    route=Route(
        "GET /replications/{environment}/{process}/comparison",
        "Wait briefly for a comparison. It is discarded if it is not read for a minute.",
        wait_s=60,
    ),
)
