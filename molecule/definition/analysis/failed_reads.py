"""Find the replacements that lose rows if a run goes on after a failed read.

A failed lookup leaves its row in the list, whereas a failed list takes all of its rows along.
"""

from collections.abc import Iterator, Sequence

from molecule.component.data_flow import Records
from molecule.component.replacements import takes_incomplete_list
from molecule.definition.analysis import replacements, step_roles
from molecule.definition.analysis.replacements import Replacement
from molecule.definition.process.model import OnError, OutputMode, StepNode
from molecule.definition.process.state_usage import expressions_in


def losses(steps: Sequence[StepNode], handler: StepNode) -> Iterator[Replacement]:
    """Yield the later steps that nothing else protects from a failure that `handler` handles."""
    is_caught = catches(handler)
    if not is_caught and (handler.on_error is OnError.FAIL or handler.handles_only_data):
        return
    inside = list(step_roles.nested(handler.paths["body"] if is_caught else [handler]))
    if not (reads := list(filter(step_roles.reads, inside))):
        return
    later = list(step_roles.after(steps, handler.path))
    found = {one.write.path: one for one in replacements.among(steps)}
    passes_input = is_caught or handler.on_error is OnError.CONTINUE
    # If the only document is dropped, nothing is written.
    has_others = any(map(step_roles.may_split, step_roles.before(steps, handler.path)))
    for index, step in enumerate(later):
        is_diff = step.capabilities.compares_baseline
        one = Replacement(step, step) if is_diff else found.get(step.path)
        if one is None or takes_incomplete_list(one.remover.config):
            continue
        if is_diff or step.joins_rows:
            # These steps notice by themselves that a document was set aside.
            is_lost = passes_input
        else:
            is_lost = passes_input or has_others or handler.on_error is not OnError.DROP
        if is_lost and any(gives_rows(read, [*inside, *later[:index]]) for read in reads):
            yield one


def catches(step: StepNode) -> bool:
    """Return whether the step has a catch after which its documents continue."""
    return any(
        not any(one.capabilities.raises_error or one.capabilities.ends_path for one in path)
        for name, path in step.paths.items()
        if name.startswith("catch.")
    )


def gives_rows(read: StepNode, route: Sequence[StepNode]) -> bool:
    """Return whether the result of a read becomes several documents."""
    splits = [one for one in route if one is not read and step_roles.unpacks(one)]
    if read.output.mode is OutputMode.INTO:
        return any(mentions(one, read.output.into) for one in splits)
    return read.data_flow.is_list or read.data_flow.records is Records.SPLITS or bool(splits)


def mentions(step: StepNode, text: str) -> bool:
    """Return whether any of the step's expressions contains a text."""
    return any(text in one.source for one in expressions_in([step.when, step.config]))
