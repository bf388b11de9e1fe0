"""Run an undeployed process, or its test cases."""

import asyncio
import time
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Final

from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.resources.build_results import ParsedRepository, RunnableProcess
from molecule.definition.syntax.findings import did_you_mean
from molecule.design import linting, simulation
from molecule.design.bounded_samples import Budget, Sample
from molecule.design.simulation import TIME_S_MAX, is_read
from molecule.design.step_recorder import StepReached, StepRecorder
from molecule.design.task_input import TaskInput
from molecule.engine.protocol.failures import Failure
from molecule.model.codec import lossless_json
from molecule.model.errors import InvalidInput, StepError
from molecule.rehearsal import case_files, expectation, suite
from molecule.rehearsal.case_files import Case
from molecule.rehearsal.input_inspection import InputInspection
from molecule.rehearsal.mock_targets import MissingAnswer, readable, with_whole_bytes
from molecule.rehearsal.simulated_execution import EndlessExecution, RunResult
from molecule.rehearsal.simulation_dependencies import LocalExecutor

_LISTED_MAX: Final = 100
_LISTED_BYTES_MAX: Final = 4 * 1024 * 1024
_ACTUAL_BYTES_MAX: Final = 64 * 1024
_PROBLEM_LENGTH_MAX: Final = 10_000
_NOTHING_RAN: Final[Mapping[str, Any]] = {
    "findings": [],
    "error": None,
    "missing_response": None,
    "reason": "",
    "result": [],
    "effects": [],
    "dead_letters": [],
    "caught": [],
    "truncated": False,
    "answer": None,
    "assumed": [],
    "warnings": [],
    "steps": {},
}


def run(task: TaskInput) -> dict[str, Any]:
    """Run one process with the request's input. Raises `InvalidInput` for an unknown name."""
    draft = read(task, now_ms=time.time_ns() // 1_000_000)
    if isinstance(draft, list):
        return {**_NOTHING_RAN, "state": "INVALID", "findings": draft}
    name = task.arguments["until"]
    until = draft.step(name, field="until").path if name else ""
    return simulation.run_on_own_loop(partial(draft.report, until=until, time_s=TIME_S_MAX))


def read(task: TaskInput, *, now_ms: int) -> DraftRun | list[Any]:
    """Return the run that a request describes, or the errors in its files and fields."""
    repository, arguments = task.repository(), task.arguments
    if repository.findings:
        return linting.views(repository.findings)
    definition = definition_of(repository, arguments["process"])
    given = {
        name: arguments[name] for name in case_files.RUN_FIELDS if arguments.get(name) is not None
    }
    given.setdefault("at", now_ms)
    case, findings = case_files.read_run(
        lossless_json.dumps(given), definition, task.registry, task.limits
    )
    if findings:
        named = (replace(each, where=each.where.removeprefix("dry_run.")) for each in findings)
        return linting.views(named)
    if arguments["documents"] is not None:
        types = given.get("input_types", {})
        try:
            documents, _ = with_whole_bytes(tuple(arguments["documents"]), types)
        except StepError:
            raise InvalidInput("documents: a value has a binary type, but is not base64") from None
        case = replace(case, documents=documents)
    environment = task.environment()
    environment = replace(environment, values={**environment.values, **(arguments["values"] or {})})
    if definition.options.missing_fields == "fail":
        # The designer reports such a field itself, and needs the input of the step that reads it.
        definition = replace(
            definition, options=replace(definition.options, missing_fields="report")
        )
    process = suite.without_connections(repository, definition, environment, task.limits)
    return DraftRun(task, process, case, case_files.steps_by_name(definition))


def definition_of(repository: ParsedRepository, name: str | None) -> ProcessDefinition:
    """Return the named process, or the only one. Raises `InvalidInput`."""
    matches = [each for each in repository.definitions.values() if name in (None, each.name)]
    if len(matches) != 1:
        names = ", ".join(sorted(repository.definitions)) or "none"
        raise InvalidInput(f"process: name one of the processes under processes/ (found: {names})")
    return matches[0]


@dataclass(frozen=True, slots=True)
class DraftRun:
    """A valid process with its input, and its steps by path and by ID."""

    task: TaskInput
    process: RunnableProcess
    case: Case
    steps: Mapping[str, StepNode]

    def step(self, name: str, *, field: str) -> StepNode:
        """Return the step that a field of the request names. Raises `InvalidInput`."""
        if name not in self.steps:
            hint = did_you_mean(name, self.steps)
            raise InvalidInput(f"{field}: there is no step {name} ({hint})")
        return self.steps[name]

    async def report(
        self,
        local: LocalExecutor,
        *,
        until: str,
        time_s: int,
        targets: simulation.PinnedTargets | None = None,
    ) -> dict[str, Any]:
        """Run to the end, or until the step at the path `until` completes."""
        recorder, inspection = StepRecorder(until), InputInspection(self.process.definition)
        prepared = simulation.prepare(
            self.process,
            self.case,
            self.task.limits,
            local,
            observer=recorder,
            inspect=inspection.collect,
            targets=targets,
        )
        execution = prepared.execution
        details: dict[str, Any] = {}
        try:
            async with asyncio.timeout(time_s):
                result = await execution.run()
        except StepReached:
            result = execution.result_so_far("STOPPED")
        except MissingAnswer as error:
            result = execution.result_so_far("NEEDS_RESPONSE")
            step = next(iter(prepared.targets.unanswered.values()), None)
            is_write = step is not None and step.kind == "operation" and not is_read(step)
            example_of = simulation.assumed_answer if is_write else simulation.example_answer
            details["missing_response"] = {
                "step": step.path if step else "",
                "message": str(error).partition(", and the test case has no answer")[0],
                "example": example_of(step) if step else None,
                "is_write": is_write,
            }
        except TimeoutError, EndlessExecution:
            result = execution.result_so_far("FAILED")
            message = f"the run did not finish within {time_s} s: use fewer documents"
            details["error"] = {"code": "timeout", "message": message, "step": ""}
        except StepError as error:
            result = execution.result_so_far("FAILED")
            message = f"the input was rejected: {error.message}"
            details["error"] = {"code": error.error_code, "message": message, "step": ""}
        assumed = sorted(prepared.approvers.agreed)
        details |= {"assumed": assumed, "steps": recorder.view(), "warnings": inspection.warnings()}
        return {**_NOTHING_RAN, **self._outcome(result, recorder), **details}

    def _outcome(self, result: RunResult, recorder: StepRecorder) -> dict[str, Any]:
        budget, failure = Budget(_LISTED_BYTES_MAX), result.failure
        effects = (
            {
                "step": effect.step,
                "effect": self.steps[effect.step].effect.value,
                "target": effect.target,
                "key": effect.key,
                "sent": effect.sent,
                **({"types": dict(effect.types)} if effect.types else {}),
            }
            for effect in result.effects
        )
        dead_letters = (
            {**failure_view(entry.failure), "document": readable(entry.document.summarized().value)}
            for entry in result.dead_letters
        )
        caught = (
            {**failure_view(error), "document": readable(value)} for error, value in recorder.caught
        )
        lists = {
            "effects": _sample(effects, budget),
            "dead_letters": _sample(dead_letters, budget),
            "result": _sample(map(readable, result.documents), budget),
            "caught": _sample(caught, budget),
        }
        answer = expectation.answer(result.answer)
        has_answer = budget.take(answer)
        return {
            "state": result.state,
            "reason": result.reason,
            "error": failure_view(failure) if failure else None,
            **{name: sample.values for name, sample in lists.items()},
            "truncated": not has_answer or any(s.total > len(s.values) for s in lists.values()),
            "answer": answer if has_answer else None,
        }


def failure_view(failure: Failure) -> dict[str, str]:
    """Return a failure as the API shows it."""
    return {"code": failure.code, "message": failure.message, "step": failure.step}


def _sample(values: Iterable[Any], budget: Budget) -> Sample:
    sample = Sample(budget, _LISTED_MAX)
    for value in values:
        sample.add(value)
    return sample


def run_tests(task: TaskInput) -> dict[str, Any]:
    """Run the test cases in the request's files, unless a file has errors."""
    repository = task.repository()
    cases, findings = case_files.read_cases(task.files, repository, task.registry, task.limits)
    if repository.findings or findings:
        return {"findings": linting.views(repository.findings or findings), "cases": []}
    deadline_s = time.monotonic() + TIME_S_MAX

    async def run_case(case: Case, local: LocalExecutor) -> dict[str, Any]:
        runner = suite.CaseRunner(repository, case, task.limits, local)
        actual = None
        try:
            async with asyncio.timeout(deadline_s - time.monotonic()):
                problems = (await runner.result(crash_everywhere=False)).problems
                actual = await runner.accepted_expectation() if problems else None
        except TimeoutError:
            problems = (f"the tests took over {TIME_S_MAX} s: run `molecule process test` instead",)
        return {
            "name": case.name,
            "file": case.file,
            "line": case.line,
            "passed": not problems,
            "problems": [problem[:_PROBLEM_LENGTH_MAX] for problem in problems],
            "actual": actual if len(lossless_json.dumps(actual)) <= _ACTUAL_BYTES_MAX else None,
        }

    async def run_all(local: LocalExecutor) -> list[dict[str, Any]]:
        return [await run_case(case, local) for case in cases]

    return {"findings": [], "cases": simulation.run_on_own_loop(run_all)}
