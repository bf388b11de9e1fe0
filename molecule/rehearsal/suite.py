"""Run a repository's test cases as written, and optionally again with a crash at every point.

Invariant: if the repository has a validation error, nothing runs, just as nothing would deploy.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.component.registry import Registry
from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.config import Limits
from molecule.definition import package
from molecule.definition.built import Environment, ProcessDoor, ReadRepository, RunnableProcess
from molecule.definition.definition import ProcessDefinition, StepNode
from molecule.model.document import Document
from molecule.model.errors import Finding, StepError
from molecule.model.execution import ExecutionState
from molecule.model.ids import DocumentId, VersionId
from molecule.rehearsal import expectation
from molecule.rehearsal.cases import Case, Crash, name_of, read_cases, steps_of
from molecule.rehearsal.execution import Endless, Rehearsal, Seen
from molecule.rehearsal.outside import Heard, Unanswered
from molecule.rehearsal.world import invented

_VERSION: Final = VersionId("rehearsed")
_ENVIRONMENT: Final = "test"
_NOTHING: Final[Heard] = {}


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
) -> Report:
    """Run the test cases whose name or process is `only`, or all of them if it is empty."""
    repository = package.read(files, registry, limits)
    if repository.findings:
        return Report(repository.findings)
    cases, findings = read_cases(files, repository, registry, limits)
    if findings:
        return Report(findings)
    results = []
    for case in cases:
        if only in ("", case.name, case.process):
            trying = _Trying(repository, case, limits)
            results.append(await trying.result(crash_everywhere=crash_everywhere))
    return Report(results=tuple(results), untried=_untried(repository, cases))


def _untried(repository: ReadRepository, cases: tuple[Case, ...]) -> tuple[str, ...]:
    definitions = repository.definitions
    tried = {definitions[case.process].file for case in cases}
    called = {file for case in cases for file in definitions[case.process].calls}
    return tuple(
        sorted(name for name, each in definitions.items() if each.file not in tried | called)
    )


@dataclass(frozen=True, slots=True)
class _Trying:
    repository: ReadRepository
    case: Case
    limits: Limits

    async def result(self, *, crash_everywhere: bool) -> Result:
        case = self.case
        seen = await self._seen(case.crash)
        if isinstance(seen, str):
            return self._result((seen,))
        steps = steps_of(self._definition)
        found = expectation.problems(case.expect, seen, steps)
        if case.crash is not None and not seen.has_crashed:
            found.append(f"crash: the execution never reached the point {_told(case.crash, steps)}")
        if found or not crash_everywhere:
            return self._result(tuple(found))
        plain = seen if case.crash is None else await self._seen(None)
        if isinstance(plain, str):
            return self._result((f"when run without its crash: {plain}",))
        where: dict[str, list[str]] = {}
        for point in plain.points:
            other = await self._crashed(point, plain, steps)
            if other:
                where.setdefault(other, []).append(_told(point, steps))
        found = [f"crash {', '.join(points)}: {other}" for other, points in where.items()]
        return self._result(tuple(found), crashes=len(plain.points))

    def _result(self, problems: tuple[str, ...], *, crashes: int = 0) -> Result:
        case = self.case
        return Result(case.process, case.name, case.file, case.line, problems, crashes)

    async def _crashed(self, point: Crash, plain: Seen, steps: Mapping[str, StepNode]) -> str:
        """Describe how a crash at this point changes the result; empty if it does not."""
        seen = await self._seen(point, plain.heard)
        if isinstance(seen, str):
            return seen
        if seen.state == ExecutionState.IN_DOUBT and plain.state != seen.state:
            step = steps.get(point.step)
            advice = "" if step is None or step.verify else f"; add a `verify` to {step.id}"
            return f"the effect is left in doubt and an operator must resolve it{advice}"
        return expectation.changed(plain, seen, steps)

    async def _seen(self, crash: Crash | None, before: Heard = _NOTHING) -> Seen | str:
        """Run the test case once, and return its result or a message if it could not finish."""
        world, process = invented(self.case, _ENVIRONMENT, before), self._process()
        rehearsal = Rehearsal(process, self.case, self.limits, world=world, crash=crash)
        try:
            self._listen(process)
            return await rehearsal.run()
        except (Unanswered, Endless) as error:
            return str(error)
        except StepError as error:
            return f"the input was rejected: {error.message}"

    def _listen(self, process: RunnableProcess) -> None:
        """Validate the body against the listener's schema, even if the test defines no request.

        Raises `StepError`. The listener's other checks apply only if the test case defines a
        request.
        """
        if process.definition.trigger.listening is None:
            return
        request = {TRIGGER_PROPERTY: self.case.trigger or {}}
        given = [
            Document(DocumentId("0"), each, properties=request) for each in self.case.documents
        ]
        try:
            process.door.stamp(given, now_ms=self.case.at_ms)
        except StepError as error:
            if error.error_code == "schema":
                raise

    @property
    def _definition(self) -> ProcessDefinition:
        return self.repository.definitions[self.case.process]

    def _process(self) -> RunnableProcess:
        definition = self._definition
        environment = Environment(_ENVIRONMENT, self.case.values)
        door = ProcessDoor(
            definition.options,
            environment,
            definition.name,
            _VERSION,
            self.limits,
            definition.trigger.component,
        )
        tables: dict[str, Any] = {name: self.repository.tables[name] for name in definition.tables}
        return RunnableProcess(definition, _VERSION, environment, {}, tables, door)


def _told(crash: Crash, steps: Mapping[str, StepNode]) -> str:
    return f"{crash.point} {name_of(crash.step, steps)}"
