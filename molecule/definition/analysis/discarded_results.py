"""Find the fields that later steps read from a document whose operation has discarded its result.

Only a default counts, because `output: keep` states that the author does not want the result.
"""

from collections.abc import Sequence
from typing import Final

from molecule.component.data_flow import Records
from molecule.component.purposes import Purpose
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import OutputMode, ProcessDefinition, StepNode, TriggerNode
from molecule.definition.process.state_usage import expressions_in
from molecule.expression.expression import Expression
from molecule.expression.field_paths import paths_read
from molecule.model.effect import WriteKind

WHOLE: Final = ""
"""Stands for the whole document among the names of fields."""
_PARENT: Final = "^"
"""Precedes the path of a step whose document has become `$parent`."""

Readers = dict[str, str]
"""The first step that reads each top-level field. The caller of a listener is ""."""
_Pending = dict[str, frozenset[str]]
"""The steps whose input documents are still in use, each with the fields that were set since."""


def discards(step: StepNode) -> bool:
    """Return whether the step drops its target's response only because it has no `output`."""
    is_dropped = step.output.is_default and step.output.mode is OutputMode.KEEP
    return is_dropped and step.connection is not None and step.spec.per != "list"


def readers_of(definition: ProcessDefinition, step: StepNode) -> Readers:
    """Return the reads that follow a step which `discards` its result."""
    checks = definition.field_checks
    if checks.after_discards is None:
        optional = definition.options.optional_fields
        checks.after_discards = {
            path: {name: reader for name, reader in readers.items() if name not in optional}
            for path, readers in later_reads(definition).items()
        }
    return checks.after_discards.get(step.path, {})


def uses_result(definition: ProcessDefinition, step: StepNode) -> bool:
    """Return whether a step's `output`, or a later read of a column by name, needs its result."""
    returned = step.capabilities.returned_columns
    if not step.output.joins or returned is None or returned.names is None:
        return step.output.mode is not OutputMode.KEEP
    blocks = (one for one in definition.all_steps() if step_roles.is_inside(step.path, one))
    block = next((one for one in blocks if one.members), None)
    readers = member_reads(block).get(step.path, {}) if block else readers_of(definition, step)
    return not returned.names.isdisjoint(readers)


def later_reads(definition: ProcessDefinition) -> dict[str, Readers]:
    """Return the reads that follow each step which `discards` its result, by the step's path."""
    if not any(map(discards, definition.all_steps())):
        return {}
    found: dict[str, Readers] = {}
    pending, config = _walk(definition.steps, {}, found), definition.trigger.config
    # The caller of a lookup expects data, whereas the caller of a command may ignore the response.
    is_returned = config.has("reply") and config.anything("reply") == "result"
    responds = any(step.capabilities.responds for step in definition.all_steps())
    if is_lookup(definition.trigger) and is_returned and not responds:
        _note(found, pending, [WHOLE], "")
    return found


def member_reads(block: StepNode) -> dict[str, Readers]:
    """Like `later_reads`, for the nested steps of an operation such as a transaction."""
    found: dict[str, Readers] = {}
    pending = _walk(block.members, {}, found)
    if result := block.config.optional_expression("result"):
        _note(found, pending, [path[0] for path, _ in paths_read(result.source)], block.path)
    return found


def is_lookup(trigger: TriggerNode) -> bool:
    """Return whether the trigger serves GET requests, which have no body."""
    return trigger.capabilities.serves_api and trigger.config.text("method") == "GET"


def _expressions(step: StepNode) -> list[Expression]:
    own = [step.config.anything(name) for name in step_roles.input_settings(step)]
    keys = (step.effect_key, step.once_key, step.record_key, step.source_version)
    return list(expressions_in([step.when, *keys, *own, *step.config.named.values()]))


def _walk(steps: Sequence[StepNode], pending: _Pending, found: dict[str, Readers]) -> _Pending:
    for step in steps:
        if pending:
            # The settings of a loop may read the output of its body.
            own = [] if step.capabilities.feeds_back else _expressions(step)
            names = [path[0] for one in own for path, _ in paths_read(one.source)]
            _note(found, pending, [*names, *[WHOLE] * _sends_document(step)], step.path)
            names = [name for one in own for name in one.program.fields.get("parent", ())]
            _note(found, pending, names, step.path, of_parent=True)
            _walk(step.members, pending, found)
        pending = _after_paths(step, pending, found) if step.paths else _after(step, pending)
    return pending


def _note(
    found: dict[str, Readers],
    pending: _Pending,
    names: list[str],
    reader: str,
    *,
    of_parent: bool = False,
) -> None:
    for path, added in pending.items():
        for name in names if path.startswith(_PARENT) == of_parent else ():
            if name not in added and not (name == WHOLE and added):
                found.setdefault(path.removeprefix(_PARENT), {}).setdefault(name, reader)


def _sends_document(step: StepNode) -> bool:
    """Return whether the step sends the document where an empty one is hardly meant."""
    if step.capabilities.responds:
        is_ok = str(step.config.template("status").shape) == "200"
        return is_ok and not (step.config.has("body") or step.when)
    is_request = step.capabilities.purpose is Purpose.REQUEST and step.data_flow.reads_document
    # A POST without data is a common way to send a command.
    return is_request and step.writes.kind is WriteKind.OVERWRITE


def _after(step: StepNode, pending: _Pending) -> _Pending:
    output, flow = step.output, step.data_flow
    if discards(step) and not step.capabilities.joins_rows:
        if returned := step.capabilities.returned_columns:
            names = returned.names
            pending = _of_parents(pending) if names is None else _with_fields(pending, set(names))
        return {**pending, step.path: frozenset()}
    if step.capabilities.ends_path or step.capabilities.raises_error:
        return pending if step.when else {}
    if step.spec.per == "list" and step.kind == "step":
        return pending if step.spec.keeps and flow.records is not Records.UNKNOWN else {}
    if output.mode is OutputMode.KEEP or output.is_property:
        return pending
    if output.mode is OutputMode.INTO:
        return _with_fields(pending, {output.into})
    if step_roles.unpacks(step) or step.kind == "operation":
        return {_PARENT + at: added for at, added in pending.items() if not at.startswith(_PARENT)}
    return _of_parents(pending) if flow.sets is None else _with_fields(pending, set(flow.sets))


def _of_parents(pending: _Pending) -> _Pending:
    return {path: added for path, added in pending.items() if path.startswith(_PARENT)}


def _after_paths(step: StepNode, pending: _Pending, found: dict[str, Readers]) -> _Pending:
    ends = {name: _walk(steps, pending, found) for name, steps in step.paths.items()}
    if step.capabilities.into:
        return _with_fields(pending, {step.capabilities.into})
    if step.spec.per == "block:paths":
        return ends.get(step.component.take, pending)
    continuing = [end for name, end in ends.items() if name not in step.spec.closed_paths]
    if not continuing:
        return pending
    # A path that replaces the document may supply the fields that later steps read.
    replaced = {path for path in pending for end in continuing if path not in end}
    return {
        path: frozenset().union(*(end.get(path, ()) for end in continuing))
        for end in continuing
        for path in end
        if path not in replaced
    }


def _with_fields(pending: _Pending, names: set[str]) -> _Pending:
    return {path: added | names for path, added in pending.items()} | _of_parents(pending)
