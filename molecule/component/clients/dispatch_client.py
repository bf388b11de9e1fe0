"""The client protocol and reply type for steps that start other executions."""

from dataclasses import dataclass
from typing import Protocol

from molecule.component.contract import Reply
from molecule.model.naming.ids import EffectKey
from molecule.model.records.record_keys import RecordKey


@dataclass(frozen=True, slots=True)
class ExecutionStarted(Reply):
    """The reply of a step that started an execution.

    If `waits` is set, the step waits for that execution to finish and takes its result.
    """

    execution: str = ""
    waits: bool = False


class Dispatcher(Protocol):
    """The cluster client used by steps that start executions.

    Repeating a call with the same effect key starts only one execution. Raises `StepError` if the
    cluster rejects the request.
    """

    async def dispatch(
        self,
        process: str,
        content: bytes,
        *,
        wait: bool,
        effect_key: EffectKey,
        record: RecordKey | None = None,
    ) -> str:
        """Start `process` in this environment with encoded documents; return the execution ID."""
        ...
