"""I9: processes and disks do not leak resources, and no artefact has the canary secret.

The header sets the allowed growth. The coverage checks require that measurements and searches took
place.

Invariant: a violation names where the secret was found, never the secret itself. A process counts
as compared only if work was accepted between its two measurements.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from molecule.chaos.checks.result import Violation, sorted_lines
from molecule.chaos.history.queries import History
from molecule.chaos.history.records import Measured, Searched, Stored


@dataclass(frozen=True, slots=True)
class LeakCoverage:
    """How much a run could check for leaks. Frequent kills reduce it, which is not a gap."""

    measured: int
    """The number of measured processes. Most of them exit before the run ends."""
    submissions: tuple[int, ...]
    """For each compared process, the number of submissions accepted between its measurements."""
    unchecked_nodes: tuple[str, ...]

    def __str__(self) -> str:
        if not self.submissions:
            return (
                f"process leaks were not checked: none of {self.measured} processes "
                "handled work after its warm-up and survived to the end"
            )
        message = (
            f"leaks: {len(self.submissions)} of {self.measured} processes were compared, over"
            f" {min(self.submissions):,} to {max(self.submissions):,} submissions"
        )
        without = ", ".join(self.unchecked_nodes)
        return f"{message}; not checked on {without}" if without else message


def violations(history: History) -> tuple[Violation, ...]:
    """Return all violations of I9."""
    return (*_check_growth(history), *_check_canary(history))


def measurement_pairs(history: History) -> tuple[tuple[Measured, Measured], ...]:
    """Return the baseline (after warm-up) and final measurement of each process.

    Both may be from the same instant. `leak_coverage` counts the meaningful pairs.
    """
    base: dict[tuple[str, str], Measured] = {}
    end: dict[tuple[str, str], Measured] = {}
    for one in history.each(Measured):
        if one.moment == "base":
            base[one.node, one.life] = one
        else:
            end[one.node, one.life] = one
    return tuple((base[life], last) for life, last in end.items() if life in base)


def leak_coverage(history: History) -> LeakCoverage:
    """Return which processes handled work between their measurements and could show a leak."""
    accepted = [one for _, one in history.submissions if one.is_ok]
    loads: list[tuple[str, int]] = []
    for base, end in measurement_pairs(history):
        between = sum(
            base.at_us <= one.invoked.at_us and one.answered.at_us <= end.at_us for one in accepted
        )
        if between:
            loads.append((base.node, between))
    return LeakCoverage(
        measured=len({(one.node, one.life) for one in history.each(Measured)}),
        submissions=tuple(sorted(between for _, between in loads)),
        unchecked_nodes=tuple(sorted(set(history.header.nodes) - {node for node, _ in loads})),
    )


def _check_growth(history: History) -> Iterator[Violation]:
    bounds = history.header.bounds
    for first, last in measurement_pairs(history):
        for what, before, after, allowed in (
            ("memory", first.memory_bytes, last.memory_bytes, bounds.memory_growth_bytes_max),
            ("descriptors", first.descriptors, last.descriptors, bounds.descriptors_growth_max),
            ("tasks", first.tasks, last.tasks, bounds.tasks_growth_max),
        ):
            if after - before > allowed:
                message = (
                    f"{last.life}: grew from {before} to {after}; the allowed growth is {allowed}"
                )
                yield _growth_violation(what, last.node, message, lines=(first.line, last.line))
    stored = history.each(Stored)
    base = {one.node: one for one in reversed(stored) if one.moment == "base"}
    allowed = bounds.disk_growth_bytes_max
    for one in stored:
        baseline = base.get(one.node, one)
        if one.moment == "end" and one.disk_bytes - baseline.disk_bytes > allowed:
            message = (
                f"grew from {baseline.disk_bytes} to {one.disk_bytes}; "
                f"the allowed growth is {allowed}"
            )
            yield _growth_violation("disk", one.node, message, lines=(baseline.line, one.line))


def _growth_violation(what: str, node: str, message: str, *, lines: tuple[int, ...]) -> Violation:
    detail = f"{node} {message}"
    return Violation(
        "I9", f"{what} did not return to the baseline", detail, (node,), sorted_lines(lines)
    )


def _check_canary(history: History) -> Iterator[Violation]:
    for searched in history.each(Searched):
        if searched.found:
            yield Violation(
                "I9",
                "the canary secret leaked",
                f"{searched.artefact}: {', '.join(searched.found)}",
                (searched.artefact,),
                (searched.line,),
            )
