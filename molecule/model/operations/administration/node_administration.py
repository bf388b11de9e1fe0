"""Operations that otherwise need a shell on a node's machine."""

from typing import Annotated, Final

from pydantic import Field

from molecule.model.operations.declaration.base import (
    ActionOperation,
    ReadOperation,
    ReasonArguments,
)
from molecule.model.operations.declaration.parameters import Parameter
from molecule.model.operations.declaration.placement import ADMINISTER
from molecule.model.operations.declaration.routes import JsonBody, Route
from molecule.model.responses.administration.node_administration import (
    NodeDiagnosticsShape,
    NodeLogPage,
    RestartShape,
    StoredBackupPage,
)
from molecule.model.responses.sensitivity import METADATA, Metadata

LOG_LINES_MAX: Final = 1_000


class RestartArguments(ReasonArguments, total=False):
    """A request to restart a voter's node process and workers."""

    force: Annotated[
        Metadata[bool],
        Field(default=False, description="Restart even if the node is not `safe_to_restart`."),
    ]


GET_NODE_LOG = ReadOperation(
    "node_log",
    permission="node.log",
    response=NodeLogPage,
    runs=ADMINISTER,
    query=(
        Parameter(
            "level", "Lowest level: `info` (default), `warning` or `error`.", sensitivity=METADATA
        ),
        Parameter(
            "limit", f"Lines: 100 by default, and at most {LOG_LINES_MAX}.", "count", METADATA
        ),
    ),
    route=Route("GET /nodes/{node}/log", "Get the latest log lines of a voter."),
)
GET_NODE_DIAGNOSTICS = ReadOperation(
    "node_diagnostics",
    permission="node.checkup",
    response=NodeDiagnosticsShape,
    runs=ADMINISTER,
    route=Route(
        "GET /nodes/{node}/diagnostics",
        "Get a voter's readiness, links, disk use and certificate expiry.",
    ),
)
RESTART_NODE = ActionOperation(
    "restart_node",
    RestartArguments,
    idempotent=False,
    permission="node.restart",
    response=RestartShape,
    runs=ADMINISTER,
    route=Route(
        "POST /nodes/{node}/restart",
        "Restart a voter's node process and workers, after it has handed over its work.",
        body=JsonBody("RestartBody"),
    ),
)
LIST_BACKUPS = ReadOperation(
    "backups",
    permission="backup.read",
    response=StoredBackupPage,
    runs=ADMINISTER,
    route=Route("GET /cluster/backups", "List the backups at the destination, newest first."),
)
