"""The dependencies of a simulated execution: targets, approvers, cluster state and step executor.

A test case simulates all of them. A dry run supplies its own, in which reads are real.
"""

from dataclasses import dataclass
from typing import Final, Protocol

from molecule.component.contract import Request
from molecule.engine.events import Outcome
from molecule.engine.failures import Failure
from molecule.engine.instructions import PrepareRequests, RunStep
from molecule.model.ids import ExecutionId
from molecule.rehearsal.cases import Case
from molecule.rehearsal.keys import Keys
from molecule.rehearsal.outside import Heard, Outside
from molecule.rehearsal.people import People
from molecule.worker import components

NAME: Final = ExecutionId("rehearsal")
"""The id of every simulated execution, fixed so that two runs can be compared."""


class Local(Protocol):
    """Runs the local work of steps."""

    async def run_step(self, instruction: RunStep) -> tuple[Outcome, ...]:
        """Run a local step and return its outcomes."""
        ...

    async def prepare(self, instruction: PrepareRequests) -> tuple[Request | Failure, ...]:
        """Return the prepared request or failure for each document."""
        ...


class InPlace:
    """Runs local work directly in the calling task."""

    async def run_step(self, instruction: RunStep) -> tuple[Outcome, ...]:
        """Run a local step and return its outcomes."""
        return components.run_step(instruction)

    async def prepare(self, instruction: PrepareRequests) -> tuple[Request | Failure, ...]:
        """Return the prepared request or failure for each document."""
        return components.prepare(instruction)


@dataclass(frozen=True, slots=True)
class World:
    """The dependencies of one simulated execution."""

    outside: Outside
    people: People
    keys: Keys
    local: Local


def invented(case: Case, environment: str, before: Heard) -> World:
    """Build the mocks that a test case describes; `before` holds an earlier run's responses."""
    outside = Outside(case.answers, before)
    people = People(case.answers, before, outside.heard)
    return World(outside, people, Keys(NAME, environment, at_ms=case.at_ms), InPlace())
