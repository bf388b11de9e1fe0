"""Reject steps and options that cannot be used with a distributed `foreach` (`spread`).

Each iteration runs as a child execution, so anything that belongs to the whole execution would end
with that iteration.

Invariant: a process that passes these checks behaves the same with and without `spread`.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from molecule.definition.definition import Options, StepNode
from molecule.definition.reading import Reader
from molecule.definition.yaml_guard import Node


def check(
    root: Node, reader: Reader, *, options: Options, steps: Sequence[StepNode], file: str
) -> None:
    """Report each step, at any depth, and each option that conflicts with `spread`.

    An error in a called process is reported at the caller's `steps`, with the step's path.
    """
    tell = _Telling(root, reader, file).fault
    spread = [step for step in _every(steps) if _is_spread(step)]
    for each in spread:
        for step in each.all_steps():
            found = "" if step is each else _refused(step)
            if found:
                what = (
                    f"{found}, but {each.path} uses `spread`, which runs each iteration as a "
                    "separate execution"
                )
                tell(step, what, "move this step after the foreach, or remove `spread`")
    for around in _every(steps):
        for each in around.all_steps() if getattr(around.component, "each", False) else ():
            if _is_spread(each):
                what = (
                    f"a foreach with `spread` cannot be inside {around.path}, which has "
                    "`each: true`: a single document cannot leave its iteration to be caught"
                )
                tell(each, what, "move the try inside the foreach")
    for top in _every(steps):
        for step in top.verify.steps if top.verify else ():
            if any(_is_spread(inner) for inner in step.all_steps()):
                tell(
                    step,
                    "steps inside `verify` must be read-only, but `spread` starts executions",
                    "remove `spread`",
                )
    if spread and options.failover == "fail":
        what = (
            "fail cannot be used with `spread`: the execution would end without knowing what "
            "its child executions did"
        )
        reader.fault(root.items["options"].items["failover"], "options.failover", what)


@dataclass(frozen=True, slots=True)
class _Telling:
    root: Node
    reader: Reader
    file: str

    def fault(self, step: StepNode, what: str, hint: str) -> None:
        """Report an error at the step, or at `steps` if the step is in a called process."""
        place, node = step.place, self.root.items["steps"]
        if place.file == self.file:
            node = Node("scalar", place.line, place.column)
        self.reader.fault(node, f"step {step.path} ({step.type})", what, hint)


def _every(steps: Sequence[StepNode]) -> Iterator[StepNode]:
    return (step for top in steps for step in top.all_steps())


def _is_spread(step: StepNode) -> bool:
    return step.spec.per == "block:each" and bool(step.component.spread)


def _refused(step: StepNode) -> str:
    if step.undo:
        return "`undo` must be recorded on the whole execution"
    if step.spec.of_whole:
        return f"{step.type} applies to the whole execution"
    return "`spread` cannot be nested" if _is_spread(step) else ""
