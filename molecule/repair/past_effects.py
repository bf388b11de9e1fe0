"""Summarise timelines as the steps that may have had an effect.

Invariant: a `once` request counts unless the timeline proves that it was refused or never sent. If
a timeline is incomplete, the summary says so.
"""

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.model.effect import (
    CHANGES_RECORDED,
    COMPENSATION_PREFIX,
    KEYS_RESERVED,
    PARTIAL_CODES,
    PROGRESS_SAVED,
    VARIABLES_SAVED,
    Effect,
)
from molecule.model.records.record_keys import OFFERED_AGAIN

_NO_EFFECT: Final = frozenset({"failed_definitely", "verified_not_done", "not_done"})
_DONE: Final = frozenset({"sent", "verified_done", "done"})


@dataclass(slots=True)
class PastEffects:
    """The steps that some executions have performed, each in order of first appearance."""

    once: dict[str, dict[str, bool]] = field(default_factory=dict)
    """For each `once` step, the keys that may have had an effect, and whether that is certain."""
    affected: dict[str, None] = field(default_factory=dict)
    """The steps of any class that may have had an effect."""
    received: Counter[str] = field(default_factory=Counter)
    """The largest number of documents that each step got in one execution."""
    passed: Counter[str] = field(default_factory=Counter)
    """The same for the documents that it put out."""
    expanded: set[str] = field(default_factory=set)
    """The steps that have output more documents than they received."""
    undone: dict[str, None] = field(default_factory=dict)
    recorded: frozenset[str] = frozenset()
    """The `once` steps for which the cluster knows which changes from `diff` they have sent."""
    keyed: frozenset[str] = frozenset()
    """The `once` steps whose requests had the key of a record."""
    offers_again: bool = False
    """Whether `diff` outputs the changes of the dead letters again."""
    reserves_keys: bool = False
    """Whether `dedup` keeps the rows from all executions other than repairs."""
    read_digests: dict[str, str] = field(default_factory=dict)
    """For a single execution, a digest of the rows that each step has read."""
    has_saved_variables: bool = False
    has_saved_progress: bool = False
    """Whether a failed execution has moved its cursors, as if it had completed."""
    is_complete: bool = True
    was_interrupted: bool = False
    """Whether an execution was stopped without reporting its latest idempotent steps."""

    def may_have_run(self, step: str) -> bool:
        """Return whether an idempotent step may have had an effect."""
        return step in self.affected or self.was_interrupted or not self.is_complete

    def as_facts(self) -> dict[str, Any]:
        """Return the summary as the timeline of an imported execution stores it."""
        return {
            "once": self.once,
            "affected": list(self.affected),
            "received": dict(self.received),
            "passed": dict(self.passed),
            "expanded": sorted(self.expanded),
            "undone": list(self.undone),
            "is_complete": self.is_complete,
        }

    def merge(self, other: PastEffects) -> None:
        """Add the summary of another execution."""
        for step, keys in other.once.items():
            self.once.setdefault(step, {}).update(keys)
        self.affected |= other.affected
        self.received |= other.received
        self.passed |= other.passed
        self.expanded |= other.expanded
        self.undone |= other.undone
        self.recorded |= other.recorded
        self.keyed |= other.keyed
        self.offers_again |= other.offers_again
        self.reserves_keys |= other.reserves_keys
        self.has_saved_variables |= other.has_saved_variables
        self.has_saved_progress |= other.has_saved_progress
        self.is_complete &= other.is_complete
        self.was_interrupted |= other.was_interrupted


def summarise(events: Iterable[Mapping[str, Any]], *, refused_step: str = "") -> PastEffects:
    """Summarise the timelines of an execution and its children.

    A run of `refused_step` that put out nothing is known to have had no effect.
    """
    past = PastEffects()
    intents: dict[str, list[str]] = {}
    done: set[str] = set()
    unkeyed: set[str] = set()
    partial: set[str] = set()
    for event in events:
        kind, facts = event["kind"], event["facts"]
        if kind == "intent" and facts["class"] == Effect.ONCE:
            intents.setdefault(facts["effect"], []).append(facts["step"])
            unkeyed.update(() if facts.get("has_record") else [facts["step"]])
        elif kind in ("confirmed", "resolved"):
            how = facts.get("how", facts.get("answer"))
            if how in _DONE:
                done.add(facts["effect"])
            elif how in _NO_EFFECT:
                # An earlier intent with this key may have been carried out.
                del intents.get(facts["effect"], [])[-1:]
        elif kind == "step":
            _add_run(past, facts, refused_step)
            partial.update([facts["step"]] if facts.get("error_code") in PARTIAL_CODES else ())
        elif kind == "imported":
            past.merge(_from_facts(facts["performed"]))
        elif kind == "taken_back":
            past.undone[facts["step"]] = None
        past.has_saved_variables |= kind == VARIABLES_SAVED
        past.has_saved_progress |= kind == PROGRESS_SAVED
        past.is_complete &= kind != "truncated"
    past.keyed = frozenset(step for steps in intents.values() for step in steps) - unkeyed
    for key, steps in intents.items():
        for step in steps:
            # A request that was partly refused can be neither repeated nor left out.
            past.once.setdefault(step, {})[key] = key in done and step not in partial
            past.affected[step] = None
    return past


def _from_facts(facts: Mapping[str, Any]) -> PastEffects:
    return PastEffects(
        once=facts["once"],
        affected=dict.fromkeys(facts["affected"]),
        received=Counter(facts["received"]),
        passed=Counter(facts["passed"]),
        expanded=set(facts["expanded"]),
        undone=dict.fromkeys(facts["undone"]),
        is_complete=facts["is_complete"],
    )


def _add_run(past: PastEffects, facts: Mapping[str, Any], refused_step: str) -> None:
    step = facts["step"]
    received, passed = facts.get("documents_in", 0), facts.get("documents_out", 0)
    past.received[step] += received
    past.passed[step] += passed
    if digest := facts.get("read_digest"):
        past.read_digests[step] = digest
    if passed > received:
        past.expanded.add(step)
    if passed or step != refused_step or not facts.get("error_code"):
        past.affected[step] = None
    first_line = str(facts.get("detail", "")).partition("\n")[0]
    past.offers_again |= first_line == OFFERED_AGAIN
    past.reserves_keys |= first_line == KEYS_RESERVED
    if first_line == CHANGES_RECORDED:
        past.recorded |= {step}
    if first_line.startswith(COMPENSATION_PREFIX):
        past.undone[first_line.removeprefix(COMPENSATION_PREFIX)] = None
