"""Operations on executions and approvals."""

from typing import Any, NotRequired, TypedDict

from molecule.model.operations.base import SUBMIT, ActionOperation, ReadOperation, ReasonArguments
from molecule.model.operations.scopes import Scope
from molecule.model.responses.approvals import ApprovalPage, ApprovalShape, Taken
from molecule.model.responses.balances import BalancePage, ExecutionBalance
from molecule.model.responses.executions import (
    Execution,
    ExecutionPage,
    FailedStep,
    InDoubtRequest,
    Recovery,
    Repeats,
    SignalKept,
)
from molecule.model.responses.monitoring import (
    Activity,
    DocumentSample,
    ExecutionProgress,
    ExecutionSteps,
    FailureGroups,
)
from molecule.model.responses.records import RecordTrace
from molecule.model.responses.timelines import TimelinePage, Why


class EffectAnswer(TypedDict):
    """An operator's answer for one in-doubt effect."""

    effect: str
    answer: str
    occurrence: NotRequired[str]


class ResolveArguments(ReasonArguments, total=False):
    """Either an answer for each in-doubt effect, or one answer for `all`."""

    answers: list[EffectAnswer]
    all: str


class ResumeArguments(ReasonArguments, total=False):
    """The version that continues a failed execution. With `plan`, nothing is started."""

    version: str
    plan: bool
    overwrite: bool


class EditArguments(ResumeArguments, total=False):
    """New values by document id, and the consent to `repeat` effects."""

    documents: dict[str, Any]
    repeat: bool


class SignalArguments(TypedDict):
    """A signal and its idempotency key."""

    name: str
    key: str
    value: Any
    correlation: NotRequired[str]


class DecisionArguments(TypedDict):
    """The decision on an approval."""

    choice: str
    comment: NotRequired[str]


LIST_EXECUTIONS = ReadOperation(
    "executions", permission="execution.list", scope=Scope.FILTERED, response=ExecutionPage
)
TRACE_RECORDS = ReadOperation(
    "records", permission="execution.timeline", scope=Scope.FILTERED, response=RecordTrace
)
GET_EXECUTION = ReadOperation(
    "execution", permission="execution.read", scope=Scope.EXECUTION, response=Execution
)
GET_TIMELINE = ReadOperation(
    "timeline", permission="execution.timeline", scope=Scope.EXECUTION, response=TimelinePage
)
GET_IN_DOUBT_REQUEST = ReadOperation(
    "in_doubt_request", permission="execution.read", scope=Scope.EXECUTION, response=InDoubtRequest
)
GET_STEPS = ReadOperation(
    "steps", permission="execution.timeline", scope=Scope.EXECUTION, response=ExecutionSteps
)
GET_PROGRESS = ReadOperation(
    "progress", permission="execution.read", scope=Scope.EXECUTION, response=ExecutionProgress
)
GET_BALANCE = ReadOperation(
    "balance", permission="execution.read", scope=Scope.EXECUTION, response=ExecutionBalance
)
LIST_BALANCES = ReadOperation(
    "balances", permission="execution.list", scope=Scope.FILTERED, response=BalancePage
)
GET_DOCUMENTS = ReadOperation(
    "documents", permission="execution.read", scope=Scope.EXECUTION, response=DocumentSample
)
GET_FAILED_STEP = ReadOperation(
    "failed_step", permission="execution.read", scope=Scope.EXECUTION, response=FailedStep
)
GET_REPEATS = ReadOperation(
    "repeats", permission="execution.read", scope=Scope.EXECUTION, response=Repeats
)
LIST_FAILURES = ReadOperation(
    "failures", permission="execution.list", scope=Scope.FILTERED, response=FailureGroups
)
GET_ACTIVITY = ReadOperation(
    "activity", permission="execution.list", scope=Scope.FILTERED, response=Activity
)
EXPLAIN_EXECUTION = ReadOperation(
    "why", permission="execution.explain", scope=Scope.EXECUTION, response=Why
)
LIST_APPROVALS = ReadOperation(
    "approvals", permission="approval.list", scope=Scope.FILTERED, response=ApprovalPage
)
GET_APPROVAL = ReadOperation(
    "approval", permission="approval.read", scope=Scope.APPROVAL, response=ApprovalShape
)
CANCEL_EXECUTION = ActionOperation(
    "cancel",
    ReasonArguments,
    idempotent=False,
    permission="execution.cancel",
    scope=Scope.EXECUTION,
    response=Execution,
)
RELEASE_EXECUTION = ActionOperation(
    "release",
    ReasonArguments,
    idempotent=False,
    permission="execution.release",
    scope=Scope.EXECUTION,
    response=Execution,
)
FAIL_EXECUTION = ActionOperation(
    "fail",
    ReasonArguments,
    idempotent=False,
    permission="execution.fail",
    scope=Scope.EXECUTION,
    response=Execution,
)
RESOLVE_EXECUTION = ActionOperation(
    "resolve",
    ResolveArguments,
    idempotent=False,
    permission="execution.resolve",
    scope=Scope.EXECUTION,
    response=Execution,
)
RESUME_EXECUTION = ActionOperation(
    "resume_execution",
    ResumeArguments,
    idempotent=True,
    permission=SUBMIT,
    scope=Scope.EXECUTION,
    response=Recovery,
)
RETRY_EDITED = ActionOperation(
    "retry_edited",
    EditArguments,
    idempotent=True,
    permission=SUBMIT,
    scope=Scope.EXECUTION,
    response=Recovery,
)
SEND_SIGNAL = ActionOperation(
    "signal",
    SignalArguments,
    idempotent=True,
    permission="execution.signal",
    scope=Scope.EXECUTION,
    response=SignalKept,
)
DECIDE_APPROVAL = ActionOperation(
    "decide",
    DecisionArguments,
    idempotent=True,
    permission="approval.decide",
    scope=Scope.APPROVAL,
    response=Taken,
)
