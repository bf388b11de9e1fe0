"""Operations on executions and approvals."""

from typing import Any, NotRequired, TypedDict

from molecule.model.operations.base import ActionOperation, ReadOperation, ReasonArguments
from molecule.model.operations.scopes import Scope


class EffectAnswer(TypedDict):
    """An operator's answer for one in-doubt effect."""

    effect: str
    answer: str


class ResolveArguments(ReasonArguments, total=False):
    """Either an answer for each in-doubt effect, or one answer for `all`."""

    answers: list[EffectAnswer]
    all: str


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
    "executions", permission="execution.list", scope=Scope.FILTERED, redact=True
)
GET_EXECUTION = ReadOperation(
    "execution", permission="execution.read", scope=Scope.EXECUTION, redact=True
)
GET_TIMELINE = ReadOperation(
    "timeline", permission="execution.timeline", scope=Scope.EXECUTION, redact=True
)
GET_IN_DOUBT_REQUEST = ReadOperation(
    "in_doubt_request", permission="execution.read", scope=Scope.EXECUTION, redact=True
)
GET_STEPS = ReadOperation(
    "steps", permission="execution.timeline", scope=Scope.EXECUTION, redact=True
)
GET_PROGRESS = ReadOperation(
    "progress", permission="execution.read", scope=Scope.EXECUTION, redact=False
)
GET_DOCUMENTS = ReadOperation(
    "documents", permission="execution.read", scope=Scope.EXECUTION, redact=True
)
LIST_FAILURES = ReadOperation(
    "failures", permission="execution.list", scope=Scope.FILTERED, redact=True
)
GET_ACTIVITY = ReadOperation(
    "activity", permission="execution.list", scope=Scope.FILTERED, redact=False
)
EXPLAIN_EXECUTION = ReadOperation(
    "why", permission="execution.explain", scope=Scope.EXECUTION, redact=True
)
LIST_APPROVALS = ReadOperation(
    "approvals", permission="approval.list", scope=Scope.FILTERED, redact=True
)
GET_APPROVAL = ReadOperation(
    "approval", permission="approval.read", scope=Scope.APPROVAL, redact=True
)
CANCEL_EXECUTION = ActionOperation(
    "cancel",
    ReasonArguments,
    idempotent=False,
    permission="execution.cancel",
    scope=Scope.EXECUTION,
    redact=True,
)
RELEASE_EXECUTION = ActionOperation(
    "release",
    ReasonArguments,
    idempotent=False,
    permission="execution.release",
    scope=Scope.EXECUTION,
    redact=True,
)
FAIL_EXECUTION = ActionOperation(
    "fail",
    ReasonArguments,
    idempotent=False,
    permission="execution.fail",
    scope=Scope.EXECUTION,
    redact=True,
)
RESOLVE_EXECUTION = ActionOperation(
    "resolve",
    ResolveArguments,
    idempotent=False,
    permission="execution.resolve",
    scope=Scope.EXECUTION,
    redact=True,
)
SEND_SIGNAL = ActionOperation(
    "signal",
    SignalArguments,
    idempotent=True,
    permission="execution.signal",
    scope=Scope.EXECUTION,
    redact=True,
)
DECIDE_APPROVAL = ActionOperation(
    "decide",
    DecisionArguments,
    idempotent=True,
    permission="approval.decide",
    scope=Scope.APPROVAL,
    redact=True,
)
