"""Reject steps and options that cannot be used with a distributed `foreach` (`spread`).

Each iteration runs as a child execution, so anything that belongs to the whole execution would end
with that iteration.

Invariant: a process that passes these checks behaves the same with and without `spread`, except
that a `try` around the loop then has the default `each: false`.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from molecule.definition.process.model import Options, StepNode
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.value_reader import ValueReader


def check(
    root: YamlNode, reader: ValueReader, *, options: Options, steps: Sequence[StepNode], file: str
) -> None:
    """Report each step, at any depth, and each option that conflicts with `spread`.

    An error in a called process is reported at the caller's `steps`, with the step's path.
    """
    report = StepErrorReporter(root, reader, file).report
    spread = [step for step in _all_steps(steps) if is_spread(step)]
    for foreach in spread:
        for step in foreach.all_steps():
            conflict = "" if step is foreach else _conflict(step)
            is_own = step.place.file == foreach.place.file
            if is_own and step.capabilities.ends_process:
                conflict = "`what: process` applies to the whole process"
            if conflict:
                what = (
                    f"{conflict}, but {foreach.path} uses `spread`, which runs each iteration as a "
                    "separate execution"
                )
                report(step, what, "move this step after the foreach, or remove `spread`")
    for enclosing in _all_steps(steps):
        for foreach in enclosing.all_steps() if enclosing.capabilities.each else ():
            if is_spread(foreach):
                what = (
                    f"a foreach with `spread` cannot be inside {enclosing.path}, which has "
                    "`each: true`: a single document cannot leave its iteration to be caught"
                )
                report(foreach, what, "move the try inside the foreach")
    for top in _all_steps(steps):
        for step in top.verify.steps if top.verify else ():
            if any(is_spread(inner) for inner in step.all_steps()):
                report(
                    step,
                    "steps inside `verify` must be read-only, but `spread` starts executions",
                    "remove `spread`",
                )
    if spread and options.failover == "fail":
        what = (
            "fail cannot be used with `spread`: the execution would end without knowing what "
            "its child executions did"
        )
        reader.report(root.items["options"].items["failover"], "options.failover", what)


@dataclass(frozen=True, slots=True)
class StepErrorReporter:
    """Reports errors in steps, including those of called processes."""

    root: YamlNode
    reader: ValueReader
    file: str

    def report(self, step: StepNode, what: str, hint: str) -> None:
        """Report an error at the step, or at `steps` if the step is in a called process."""
        place, node = step.place, self.root.items["steps"]
        if place.file == self.file:
            node = YamlNode("scalar", place.line, place.column)
        self.reader.report(node, f"step {step.path} ({step.type})", what, hint)


def _all_steps(steps: Sequence[StepNode]) -> Iterator[StepNode]:
    return (step for top in steps for step in top.all_steps())


def is_spread(step: StepNode) -> bool:
    """Return whether the step is a `foreach` that runs its iterations as child executions."""
    return step.spec.per == "block:each" and bool(step.component.spread)


def _conflict(step: StepNode) -> str:
    if step.undo:
        return "`undo` must be recorded on the whole execution"
    if step.spec.of_whole:
        return f"{step.type} applies to the whole execution"
    return "`spread` cannot be nested" if is_spread(step) else ""
