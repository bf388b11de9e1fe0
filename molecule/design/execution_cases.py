"""Turn a finished execution into a test case.

The cluster records no responses, only the final error. The case is therefore run once, to find the
steps that need a response and to see whether it ends as the execution did.
"""

import asyncio
import contextlib
import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

import yaml

from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.data.rows.long_results import SUMMARY_MEDIA_TYPE
from molecule.definition import package
from molecule.definition.process.model import StepNode
from molecule.definition.resources.build_results import Environment, ParsedRepository
from molecule.definition.resources.environment_export import PortableDumper
from molecule.design import sample_types, simulation
from molecule.design.task_input import TaskInput
from molecule.model.codec import lossless_json, payload
from molecule.model.document import Document, Stored
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidInput, StepError
from molecule.model.naming.ids import ProcessName
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.types.field_types import NO_TYPES
from molecule.rehearsal import case_files, expectation, suite
from molecule.rehearsal.mock_targets import MissingAnswer, readable
from molecule.rehearsal.simulated_execution import EndlessExecution, RunResult
from molecule.rehearsal.simulation_dependencies import LocalExecutor


def build(task: TaskInput) -> dict[str, Any]:
    """Return the case as data and as a file. The task's files are `package` and `input`."""
    execution = task.arguments["execution"]
    process = execution["process"]
    sources: Mapping[str, str] = package.contents(task.files["package"])["files"]
    files = {path: text.encode() for path, text in sources.items()}
    repository = package.read(files, task.registry, task.limits, is_stored=True)
    steps = case_files.steps_by_name(repository.definitions[process])
    values = {
        name: value
        for name, value in task.arguments["values"].items()
        if any("$environment" in text and name in text for text in sources.values())
    }
    case = _case(execution, payload.decode_documents(task.files["input"]), values, steps)
    for name in ("answers", "answer_types", "tables"):
        if known := task.arguments.get(name):
            case[name] = lossless_json.loads_stored(lossless_json.dumps(known))
    trial = _Trial(task, repository, process, case)
    assumed, reproduces, result = simulation.run_on_own_loop(trial.run)
    if result is not None and task.arguments.get("expects_writes"):
        case["expect"], reproduces = _expectation(result, steps), True
    names = {case_files.display_name(step.path, steps): step for step in assumed}
    case["answers"] |= {name: simulation.example_answer(step) for name, step in names.items()}
    if not case["answers"]:
        del case["answers"]
    return {
        "environment": execution["environment"],
        "process": process,
        "version": execution["version"],
        "file": f"{case_files.FOLDER}{process}.yaml",
        "text": _as_file(process, case),
        "case": case,
        "assumed": list(names),
        "reproduces": reproduces,
    }


def _case(
    execution: Mapping[str, Any],
    documents: Sequence[Document],
    values: Mapping[str, Any],
    steps: Mapping[str, StepNode],
) -> dict[str, Any]:
    if any(
        isinstance(one.value, Stored) or one.media_type == SUMMARY_MEDIA_TYPE for one in documents
    ):
        raise InvalidInput("the execution's input is a stored file, which a test case cannot hold")
    has_failed = execution["state"] == ExecutionState.FAILED
    step = steps.get(execution["step"]) if has_failed else None
    name = case_files.display_name(step.path, steps) if step else ""
    trigger = documents[0].properties.get(TRIGGER_PROPERTY) if documents else None
    started = datetime.fromtimestamp(execution["accepted_at_ms"] / 1_000, UTC)
    has_response = step is not None and step.kind == "operation" and not step.spec.inside
    answer = _failed_answer(execution) if has_response else None
    types = sample_types.shared_by((each.value, each.types) for each in documents)
    trigger_types = sample_types.shared_by([(trigger, NO_TYPES)])
    case = {
        "name": f"execution {execution['id']}" + (f" fails in {name}" if name else ""),
        "input": [document.value for document in documents],
        **({"input_types": types} if types else {}),
        **({} if trigger is None else {"trigger": trigger}),
        **({"trigger_types": trigger_types} if trigger_types else {}),
        **({"values": values} if values else {}),
        "at": started.isoformat(timespec="milliseconds").replace("+00:00", "Z"),
        "answers": {} if answer is None else {name: answer},
        "expect": {"state": "FAILED", "error": execution["error_code"]}
        if has_failed
        else {"state": "COMPLETED"},
    }
    plain: dict[str, Any] = lossless_json.loads_stored(
        lossless_json.dumps(sample_types.encoded(case))
    )
    return plain


def _expectation(result: RunResult, steps: Mapping[str, StepNode]) -> Any:
    expect: dict[str, Any] = {
        "state": result.state,
        "effects": expectation.effects(result.effects, steps),
        "dead_letters": expectation.dead_letters(result.dead_letters, steps),
    }
    if result.failure is not None:
        expect["error"] = result.failure.code
    if result.answer is not None:
        expect["answer"] = expectation.answer(result.answer)
    elif result.documents:
        expect["documents"] = result.documents
    return lossless_json.loads_stored(lossless_json.dumps(readable(expect)))


def _failed_answer(execution: Mapping[str, Any]) -> dict[str, Any] | None:
    """Return the response that causes an operation's recorded error, if a target caused it."""
    code: str = execution["error_code"]
    if (status := code.removeprefix("http_")).isdecimal():
        return {"status": int(status)}
    if code == ErrorClass.DATA:
        return None  # The input causes it again, usually in an expression.
    error_class = code if code in tuple(ErrorClass) else ErrorClass.PERMANENT.value
    return {"error": error_class, "code": code, "message": execution["error"]}


def _as_file(process: str, case: Mapping[str, Any]) -> str:
    content = {"process": process, "cases": [case]}
    text: str = yaml.dump(
        content, Dumper=PortableDumper, sort_keys=False, allow_unicode=True, width=math.inf
    )
    return text


@dataclass(frozen=True, slots=True)
class _Trial:
    task: TaskInput
    repository: ParsedRepository
    process: ProcessName
    case: Mapping[str, Any]

    async def run(self, local: LocalExecutor) -> tuple[list[StepNode], bool, RunResult | None]:
        """Return the steps that lack a response, whether the case passes, and its result."""
        task, definition = self.task, self.repository.definitions[self.process]
        files = {f"{case_files.FOLDER}case.yaml": _as_file(self.process, self.case).encode()}
        cases, findings = case_files.read_cases(files, self.repository, task.registry, task.limits)
        if findings:
            raise InvalidInput(f"the input does not fit in a test case: {findings[0].what}")
        case = cases[0]
        environment = Environment("test", case.values)
        process = suite.without_connections(self.repository, definition, environment, task.limits)
        prepared = simulation.prepare(process, case, task.limits, local, assume=True)
        reproduces, result = False, None
        with contextlib.suppress(MissingAnswer, EndlessExecution, StepError, TimeoutError):
            async with asyncio.timeout(simulation.TIME_S_MAX):
                result = await prepared.execution.run()
            steps = case_files.steps_by_name(definition)
            problems = expectation.problems(case.expect, result, steps)
            reproduces = not problems and not prepared.approvers.agreed
        return (
            list(prepared.targets.unanswered.values()),
            reproduces,
            None if prepared.approvers.agreed else result,
        )
