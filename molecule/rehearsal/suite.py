"""Run a repository's test cases as written, and optionally again with a crash at every point.

Invariant: if the repository has a validation error, nothing runs, just as nothing would deploy.
If one process is selected, only its own files count, so a migration can be tested in parts.
"""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any, Final

from molecule.component.registry import Registry
from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.config import Limits
from molecule.definition import package
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.resources.build_results import (
    Environment,
    ParsedRepository,
    ProcessStamper,
    RunnableProcess,
)
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import load
from molecule.engine.protocol.instructions import InspectInput
from molecule.model.document import Document
from molecule.model.errors import Finding, StepError
from molecule.model.naming.ids import DocumentId, ProcessName, VersionId
from molecule.model.runtime.execution_states import ExecutionState
from molecule.rehearsal import expectation
from molecule.rehearsal.case_files import Case, Crash, display_name, read_cases, steps_by_name
from molecule.rehearsal.input_inspection import InputInspection
from molecule.rehearsal.mock_targets import MissingAnswer, Responses
from molecule.rehearsal.simulated_execution import EndlessExecution, RunResult, SimulatedExecution
from molecule.rehearsal.simulation_dependencies import InlineExecutor, LocalExecutor, for_test_case
from molecule.rehearsal.small_batches import BATCH_ROWS, LengthCheck, ListTooLong, is_sequential

_VERSION: Final = VersionId("rehearsed")
_ENVIRONMENT: Final = "test"
_WARNING: Final = "warning: "
_NO_RESPONSES: Final[Responses] = {}


@dataclass(frozen=True, slots=True)
class Result:
    """The result of one test case, which passed if `problems` is empty."""

    process: str
    name: str
    file: str
    line: int
    problems: tuple[str, ...]
    crashes: int = 0
    """The number of crash points that were tested."""
    warnings: tuple[str, ...] = ()
    """The warnings of the run and of the inspection of its inputs. They do not fail the case."""


@dataclass(frozen=True, slots=True)
class Report:
    """The test report of a repository. If there are `findings`, nothing was run."""

    findings: tuple[Finding, ...] = ()
    results: tuple[Result, ...] = ()
    untried: tuple[str, ...] = field(default=())
    """The processes that have no test case and are not called by a tested process."""


async def run(
    files: Mapping[str, bytes],
    registry: Registry,
    limits: Limits,
    *,
    only: str = "",
    crash_everywhere: bool = False,
    is_stored: bool = False,
) -> Report:
    """Run the test cases whose name or process is `only`, or all of them if it is empty."""
    repository = package.read(files, registry, limits, is_stored=is_stored)
    if repository.findings and only in repository.definitions:
        used = repository.files[ProcessName(only)]
        files = {
            path: content
            for path, content in files.items()
            if path in used or (path.startswith("tests/") and _may_test(only, content, limits))
        }
        repository = package.read(files, registry, limits, is_stored=is_stored)
    if repository.findings:
        return Report(repository.findings)
    cases, findings = read_cases(files, repository, registry, limits)
    if findings:
        return Report(findings)
    results = []
    for case in cases:
        if only in ("", case.name, case.process):
            runner = CaseRunner(repository, case, limits)
            results.append(await runner.result(crash_everywhere=crash_everywhere))
    return Report(results=tuple(results), untried=_untried(repository, cases))


def _may_test(process: str, content: bytes, limits: Limits) -> bool:
    root = load(content, Findings("", limit=1), limits)
    return root is None or "process" not in root.items or root.items["process"].text == process


def _untried(repository: ParsedRepository, cases: tuple[Case, ...]) -> tuple[str, ...]:
    definitions = repository.definitions
    tried = {definitions[case.process].file for case in cases}
    called = {file for case in cases for file in definitions[case.process].calls}
    return tuple(
        sorted(name for name, each in definitions.items() if each.file not in tried | called)
    )


@dataclass(frozen=True, slots=True)
class CaseRunner:
    """Runs one test case."""

    repository: ParsedRepository
    case: Case
    limits: Limits
    local: LocalExecutor = field(default_factory=InlineExecutor)

    async def result(self, *, crash_everywhere: bool) -> Result:
        """Run the test case, and compare the outcome with its expectations."""
        inspection = InputInspection(self._definition)
        outcome = await self._run_once(self.case.crash, inspect=inspection.collect)
        if isinstance(outcome, str):
            return self._result((outcome,))
        result = await self._compare(outcome, crash_everywhere=crash_everywhere)
        warnings = (
            f"step {note.step}: {line.removeprefix(_WARNING)}"
            for note in outcome.steps
            for line in note.detail.splitlines()
            if line.startswith(_WARNING)
        )
        # The inspection has the better hint for a field that the timeline names too.
        by_problem = {one.partition(";")[0]: one for one in (*warnings, *inspection.warnings())}
        return replace(result, warnings=tuple(by_problem.values()))

    async def _compare(self, outcome: RunResult, *, crash_everywhere: bool) -> Result:
        case, steps = self.case, steps_by_name(self._definition)
        messages = expectation.problems(case.expect, outcome, steps)
        if case.crash is not None and not outcome.has_crashed:
            messages.append(
                f"crash: the execution never reached the point {_describe_crash(case.crash, steps)}"
            )
        if messages or not crash_everywhere:
            return self._result(tuple(messages))
        baseline = outcome if case.crash is None else await self._run_once(None)
        if isinstance(baseline, str):
            return self._result((f"when run without its crash: {baseline}",))
        where: dict[str, list[str]] = {}
        for point in baseline.crash_points:
            other = await self._crash_difference(point, baseline, steps)
            if other:
                where.setdefault(other, []).append(_describe_crash(point, steps))
        messages = [f"crash {', '.join(points)}: {other}" for other, points in where.items()]
        return self._result(tuple(messages), crashes=len(baseline.crash_points))

    async def accepted_expectation(self) -> dict[str, Any] | None:
        """Return the `expect` with which a failing case would pass, if there is one."""
        outcome = await self._run_once(self.case.crash)
        if isinstance(outcome, str) or (self.case.crash is not None and not outcome.has_crashed):
            return None
        return expectation.accepted(self.case.expect, outcome, steps_by_name(self._definition))

    def _result(self, problems: tuple[str, ...], *, crashes: int = 0) -> Result:
        case = self.case
        return Result(case.process, case.name, case.file, case.line, problems, crashes)

    async def _crash_difference(
        self, point: Crash, baseline: RunResult, steps: Mapping[str, StepNode]
    ) -> str:
        """Describe how a crash at this point changes the result; empty if it does not."""
        outcome = await self._run_once(point, baseline.responses)
        if isinstance(outcome, str):
            return outcome
        if outcome.state == ExecutionState.IN_DOUBT and baseline.state != outcome.state:
            step = steps.get(point.step)
            advice = "" if step is None or step.verify else f"; add a `verify` to {step.id}"
            return f"the effect is left in doubt and an operator must resolve it{advice}"
        return expectation.crash_difference(baseline, outcome, steps)

    async def _run_once(
        self,
        crash: Crash | None,
        before: Responses = _NO_RESPONSES,
        *,
        inspect: InspectInput | None = None,
    ) -> RunResult | str:
        """Run the test case once, and return its result or a message if it could not finish."""
        process = self._process()

        async def run(batch_rows: int | None, observer: LengthCheck | None = None) -> RunResult:
            world = replace(for_test_case(self.case, _ENVIRONMENT, before), local=self.local)
            return await SimulatedExecution(
                process,
                self.case,
                self.limits,
                world=world,
                crash=crash,
                observer=observer,
                inspect=inspect,
                batch_rows=batch_rows,
            ).run()

        try:
            self._check_listener_schema(process)
            if not isinstance(self.local, InlineExecutor):
                return await run(None)  # The executor's time limit does not cover batches.
            if is_sequential(process.definition):
                with suppress(ListTooLong):
                    return await run(BATCH_ROWS, LengthCheck())
            return await run(self.limits.batch_rows)
        except (MissingAnswer, EndlessExecution) as error:
            return str(error)
        except StepError as error:
            return f"the input was rejected: {error.message}"

    def _check_listener_schema(self, process: RunnableProcess) -> None:
        """Validate the body against the listener's schema, even if the test defines no request.

        Raises `StepError`. The listener's other checks apply only if the test case defines a
        request.
        """
        if process.definition.trigger.listening is None:
            return
        request = {TRIGGER_PROPERTY: self.case.trigger or {}}
        documents = [
            Document(DocumentId("0"), each, properties=request) for each in self.case.documents
        ]
        try:
            process.stamper.stamp(documents, now_ms=self.case.at_ms)
        except StepError as error:
            if error.error_code == "schema":
                raise

    @property
    def _definition(self) -> ProcessDefinition:
        return self.repository.definitions[self.case.process]

    def _process(self) -> RunnableProcess:
        environment = Environment(_ENVIRONMENT, self.case.values)
        return without_connections(self.repository, self._definition, environment, self.limits)


def without_connections(
    repository: ParsedRepository,
    definition: ProcessDefinition,
    environment: Environment,
    limits: Limits,
) -> RunnableProcess:
    """Return a process that can run only against mocks."""
    trigger = definition.trigger.component
    admission = ProcessStamper(
        definition.options, environment, definition.name, _VERSION, limits, trigger
    )
    tables: dict[str, Any] = {name: repository.tables[name] for name in definition.tables}
    return RunnableProcess(definition, _VERSION, environment, {}, tables, admission)


def _describe_crash(crash: Crash, steps: Mapping[str, StepNode]) -> str:
    return f"{crash.point} {display_name(crash.step, steps)}"
