"""Turn an example of a replay into a test case that expects what one version writes."""

import asyncio
from typing import Any, Final

from molecule.component.registry import Registry
from molecule.design import execution_cases, sample_types
from molecule.design.task_input import TaskInput
from molecule.model.codec import payload
from molecule.model.document import Stored, count_documents
from molecule.model.errors import InvalidInput
from molecule.model.replay_skips import EXPLANATIONS, NotReplayable
from molecule.model.runtime.execution_states import ExecutionState
from molecule.rehearsal.mock_targets import returns_one_list
from molecule.rehearsal.replay import pages
from molecule.rehearsal.replay.execution import Replayed
from molecule.rehearsal.replay.outcomes import BothRuns
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.runner import Services

_DOCUMENTS_MAX: Final = 20
_INPUT_BYTES_MAX: Final = 256 * 1024


async def build(task: w.DesignTask, services: Services, registry: Registry) -> dict[str, Any]:
    """Return the case as data and as a file."""
    async with pages.opened(task, services, registry) as page:
        (execution,), side = page.arguments["executions"], page.arguments["expect"]
        if execution["begins_at"]:
            raise InvalidInput("a redrive starts in the middle of its process, but a test cannot")
        try:
            both = await page.run_both(execution)
        except NotReplayable as stop:
            raise InvalidInput(f"no test case was made. {EXPLANATIONS[stop.reason]}") from None
    process = page.versions[side].process
    arguments = {
        "execution": {
            **execution,
            "process": process.definition.name,
            "environment": process.environment.name,
            "version": process.version,
            "state": ExecutionState.COMPLETED,
        },
        "values": process.environment.values,
        "expects_writes": True,
        **_answers(both, both.before if side == "baseline" else both.after),
        "tables": both.reads.tables(),
    }
    files = {
        "package": task.files[f"{side}/package"],
        "input": await asyncio.to_thread(_input, both),
    }
    case_task = TaskInput(arguments, files, None, registry, services.limits)
    return await asyncio.to_thread(execution_cases.build, case_task)


def _answers(both: BothRuns, run: Replayed) -> dict[str, Any]:
    """Return the real responses that a test case can state, with their types.

    Other steps get example answers.
    """
    if count_documents(both.inputs) > _DOCUMENTS_MAX:
        return {}  # The case has only a part of the input.
    answers: dict[str, list[Any]] = {}
    records: dict[str, list[sample_types.TypedRecord]] = {}
    for step, reply in run.replies:
        if reply.next_request or reply.upcoming or any(isinstance(v, Stored) for v in reply.values):
            return {}
        if step.outputs_http_response:
            (value,) = reply.values
            is_whole = step.config.text("response") != "body" and isinstance(value, dict)
            response = value if is_whole else {"status": 200, "body": value}
            answers.setdefault(step.path, []).append(
                {
                    "body_base64" if name == "body" and type(part) is bytes else name: part
                    for name, part in response.items()
                }
            )
        elif step.spec.reads_outside and not step.is_over_http:
            rows = reply.values[0] if returns_one_list(step) else reply.values
            answers.setdefault(step.path, []).append(rows)
            records.setdefault(step.path, []).extend((row, reply.types) for row in rows)
    answers = sample_types.encoded(both.redact(answers))
    if len(repr(answers)) > _INPUT_BYTES_MAX:
        return {}
    types = {path: own for path, rows in records.items() if (own := sample_types.shared_by(rows))}
    return {"answers": answers, "answer_types": both.redact(types)}


def _input(both: BothRuns) -> bytes:
    """Return the input, or for a long one only the first records that differ."""
    documents = list(both.inputs)
    if count_documents(documents) > _DOCUMENTS_MAX:
        both.result()
        documents = list(both.sources.values()) or documents
    content = payload.encode_documents(documents)
    if len(content) > _INPUT_BYTES_MAX:
        raise InvalidInput(
            f"the input exceeds {_INPUT_BYTES_MAX} bytes: write the test case with only the "
            "documents that matter"
        )
    return content
