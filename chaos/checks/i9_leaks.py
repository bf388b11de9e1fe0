"""I9: what a process and a disk hold comes back; the canary secret is in no artefact.

How much growth is none is written in the header. Whether anything was measured or searched at all
is a demand of the verdict. What must stay true: a place where the secret stood is named, the secret
never; a process counts as compared only when work was accepted between its two looks.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from chaos.checks.violation import Violation, sorted_lines
from chaos.history import History
from chaos.records import Measured, Searched, Stored


@dataclass(frozen=True, slots=True)
class Compared:
    """What a run can say of leaks. Where kills are frequent that is little, and it is no lack."""

    measured: int
    """Processes that were looked at; most of them end before the run does."""
    submissions: tuple[int, ...]
    """For each process that was compared: so many were accepted between its looks."""
    nodes_not_judged: tuple[str, ...]

    def __str__(self) -> str:
        if not self.submissions:
            return (
                f"leaks of processes were not judged: of {self.measured} none had work behind"
                " its start and lived to the end"
            )
        told = (
            f"leaks: {len(self.submissions)} of {self.measured} processes were compared, over"
            f" {min(self.submissions):,} to {max(self.submissions):,} submissions"
        )
        without = ", ".join(self.nodes_not_judged)
        return f"{told}; not judged on {without}" if without else told


def violations(history: History) -> tuple[Violation, ...]:
    """Everything that breaks I9."""
    return (*_growth(history), *_canary(history))


def lives(history: History) -> tuple[tuple[Measured, Measured], ...]:
    """Of each process the look when it had loaded all that it needs, and the last one.

    The two may be of one instant: `compared` tells which of them say anything.
    """
    base: dict[tuple[str, str], Measured] = {}
    end: dict[tuple[str, str], Measured] = {}
    for one in history.each(Measured):
        if one.moment == "base":
            base[one.node, one.life] = one
        else:
            end[one.node, one.life] = one
    return tuple((base[life], last) for life, last in end.items() if life in base)


def compared(history: History) -> Compared:
    """The lives that could have shown a leak: one that is young at the end meets only itself."""
    accepted = [one for _, one in history.submissions if one.is_ok]
    loads: list[tuple[str, int]] = []
    for base, end in lives(history):
        between = sum(
            base.at_us <= one.invoked.at_us and one.answered.at_us <= end.at_us for one in accepted
        )
        if between:
            loads.append((base.node, between))
    return Compared(
        measured=len({(one.node, one.life) for one in history.each(Measured)}),
        submissions=tuple(sorted(between for _, between in loads)),
        nodes_not_judged=tuple(sorted(set(history.header.nodes) - {node for node, _ in loads})),
    )


def _growth(history: History) -> Iterator[Violation]:
    bounds = history.header.bounds
    for first, last in lives(history):
        for what, before, after, allowed in (
            ("memory", first.memory_bytes, last.memory_bytes, bounds.memory_growth_bytes_max),
            ("descriptors", first.descriptors, last.descriptors, bounds.descriptors_growth_max),
            ("tasks", first.tasks, last.tasks, bounds.tasks_growth_max),
        ):
            if after - before > allowed:
                told = f"{last.life}: from {before} to {after}, by at most {allowed} is allowed"
                yield _grown(what, last.node, told, lines=(first.line, last.line))
    stored = history.each(Stored)
    base = {one.node: one for one in reversed(stored) if one.moment == "base"}
    allowed = bounds.disk_growth_bytes_max
    for one in stored:
        known = base.get(one.node, one)
        if one.moment == "end" and one.disk_bytes - known.disk_bytes > allowed:
            told = f"from {known.disk_bytes} to {one.disk_bytes}, by at most {allowed} is allowed"
            yield _grown("disk", one.node, told, lines=(known.line, one.line))


def _grown(what: str, node: str, told: str, *, lines: tuple[int, ...]) -> Violation:
    detail = f"{node} {told}"
    return Violation("I9", f"{what} did not come back", detail, (node,), sorted_lines(lines))


def _canary(history: History) -> Iterator[Violation]:
    for searched in history.each(Searched):
        if searched.found:
            yield Violation(
                "I9",
                "the canary secret got out",
                f"{searched.artefact}: {', '.join(searched.found)}",
                (searched.artefact,),
                (searched.line,),
            )
