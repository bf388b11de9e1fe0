"""Find the steps whose target loses the rows that their list lacks."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from molecule.definition.analysis import rereads, step_roles
from molecule.definition.process.model import StepNode
from molecule.definition.process.state_usage import expressions_in
from molecule.model.effect import WriteKind


class Replacement(NamedTuple):
    """A table's replacement, a file's, a refill, or a `diff` whose removed rows are deleted."""

    write: StepNode
    """The step that receives the list."""
    remover: StepNode
    """The statement that empties the table before a refill, and otherwise `write`."""


def among(steps: Sequence[StepNode]) -> Iterator[Replacement]:
    """Yield the replacements at any depth."""
    every = [step for top in steps for step in top.all_steps()]
    clears = [
        step
        for step in every
        if step.writes.kind is WriteKind.CLEAR and not any(expressions_in(step.config))
    ]
    for step in every:
        is_table = step_roles.replaces_rows(step) or step.writes.kind is WriteKind.REPLACE
        if is_table or _overwrites_file(steps, step) or _leads_to_deletes(steps, step):
            yield Replacement(step, step)
        elif clears and (paths := rereads.clearing_steps(every, step)):
            yield from (Replacement(step, one) for one in clears if one.path in paths)


def _overwrites_file(steps: Sequence[StepNode], step: StepNode) -> bool:
    """Return whether every execution writes a combined list over the same file."""
    return (
        step.capabilities.handles_files
        and step.writes.kind is WriteKind.OVERWRITE
        and not step.writes.consumes
        and step.config.has("path")
        and (not step.config.has("if_exists") or step.config.text("if_exists") == "replace")
        and not any(expressions_in(step.config.anything("path")))
        and any(one.capabilities.packs_rows for one in step_roles.before(steps, step.path))
    )


def _leads_to_deletes(steps: Sequence[StepNode], step: StepNode) -> bool:
    # A `diff` that only finds the new items of a feed needs no more than its first page.
    return step.capabilities.compares_baseline and any(
        one.writes.kind is WriteKind.DELETE or one.config.has("delete_when")
        for one in step_roles.after(steps, step.path)
    )
