"""Find the steps that may have had an effect, and that running an input again would repeat.

Invariant: a `once` step counts unless the timeline proves that each of its requests was refused or
never sent. If a timeline is incomplete, the result says so.
"""

from collections.abc import Collection, Iterable
from dataclasses import dataclass, field
from typing import Final

from molecule.model.effect import COMPENSATION_PREFIX, Effect
from molecule.model.errors import NotFound
from molecule.model.operations.executions import GET_TIMELINE
from molecule.model.runtime.version_traits import LOADS, MAY_LOAD
from molecule.node.operation_handlers import Read, View

_NO_EFFECT: Final = frozenset({"failed_definitely", "verified_not_done", "not_done"})
_TIMELINES_MAX: Final = 200
"""How many timelines are read for one question, including those of child executions."""


@dataclass(slots=True)
class PastEffects:
    """The steps that some executions have performed, each in order of first appearance."""

    once: dict[str, None] = field(default_factory=dict)
    """The `once` steps that may have had an effect."""
    ran: dict[str, None] = field(default_factory=dict)
    """The steps of any class that finished a run, except runs that `stopped` holds."""
    stopped: set[tuple[str, str]] = field(default_factory=set)
    """The executions and steps of runs that failed before they output any document."""
    expanded: set[str] = field(default_factory=set)
    """The steps that have output more documents than they received."""
    undone: dict[str, None] = field(default_factory=dict)
    parts: list[str] = field(default_factory=list)
    is_complete: bool = True

    def is_load(self, traits: Collection[str]) -> bool:
        """Return whether the executions read a list of rows, given their version's traits."""
        return LOADS in traits or any(MAY_LOAD + step in traits for step in self.expanded)

    def add(self, execution: str, events: Iterable[View]) -> None:
        """Add the whole timeline of one execution."""
        intents: list[tuple[str, str]] = []
        for event in events:
            kind, facts = event["kind"], event["facts"]
            if kind == "intent" and facts["class"] == Effect.ONCE:
                intents.append((facts["effect"], facts["step"]))
            elif kind in ("confirmed", "resolved"):
                if facts.get("how", facts.get("answer")) in _NO_EFFECT:
                    _withdraw(intents, facts["effect"])
            elif kind == "step":
                self._add_run(execution, facts)
            elif kind == "part_ended":
                self.parts.append(facts["execution"])
            elif kind == "truncated":
                self.is_complete = False
        self.once.update((step, None) for _, step in intents)

    def _add_run(self, execution: str, facts: View) -> None:
        if facts.get("documents_out", 0) > facts.get("documents_in", 0):
            self.expanded.add(facts["step"])
        if facts.get("error_code") and not facts["documents_out"]:
            self.stopped.add((execution, facts["step"]))
        else:
            self.ran[facts["step"]] = None
        first_line = str(facts.get("detail", "")).partition("\n")[0]
        if first_line.startswith(COMPENSATION_PREFIX):
            self.undone[first_line.removeprefix(COMPENSATION_PREFIX)] = None


def _withdraw(intents: list[tuple[str, str]], key: str) -> None:
    """Remove the latest intent with this key. An earlier one may have been carried out."""
    for index in reversed(range(len(intents))):
        if intents[index][0] == key:
            del intents[index]
            return


async def read_past_effects(read: Read, executions: Iterable[str]) -> PastEffects:
    """Return what these executions and their child executions have performed."""
    effects, waiting = PastEffects(), list(executions)
    for _ in range(_TIMELINES_MAX):
        if not waiting:
            break
        name, events = waiting.pop(0), []
        cursor: str | None = ""
        try:
            while cursor is not None:
                page = await read(GET_TIMELINE, name, {"cursor": cursor})
                events.extend(page["items"])
                cursor = page["next"]
        except NotFound:
            effects.is_complete = False
        known_parts = len(effects.parts)
        effects.add(name, events)
        waiting.extend(effects.parts[known_parts:])
    effects.is_complete = effects.is_complete and not waiting
    return effects
