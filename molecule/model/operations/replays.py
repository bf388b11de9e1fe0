"""Operations that compare a change with the active version on past inputs."""

from molecule.model.operations.base import ActionOperation
from molecule.model.operations.deployments import MergeArguments
from molecule.model.operations.scopes import Scope
from molecule.model.responses.replays import ReplayPage


class ReplayArguments(MergeArguments, total=False):
    """The candidate, unless the request has files, and the executions to replay."""

    environment: str
    repository: bool
    version: str
    from_environment: str
    promotion: str
    reads: bool
    window_ms: int
    limit: int
    cursor: str
    execution: str
    expect: str
    values: bool


# The handlers require more permissions for examples, undeployed files and reads.
REPLAY = ActionOperation(
    "replay",
    ReplayArguments,
    idempotent=True,
    needs_worker=True,
    permission="process.plan",
    scope=Scope.PROCESS,
    response=ReplayPage,
)
REPLAY_TEST_CASE = ActionOperation(
    "replay_test_case",
    ReplayArguments,
    idempotent=True,
    needs_worker=True,
    permission="process.plan",
    scope=Scope.PROCESS,
    redact=False,
)
