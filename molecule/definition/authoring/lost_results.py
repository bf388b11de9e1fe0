"""Warn about a step that discards a result which its process appears to need."""

import re
from collections.abc import Iterator
from typing import Final

from molecule.component.purposes import Purpose
from molecule.definition.analysis import discarded_results, step_roles
from molecule.definition.analysis.discarded_results import HINT, WHOLE, Readers
from molecule.definition.process.model import (
    OnError,
    OutputMode,
    ProcessDefinition,
    StepNode,
    WhenEmpty,
)
from molecule.definition.process.state_usage import expressions_in
from molecule.definition.shapes import declared, flow
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.model.effect import Effect
from molecule.model.types.shapes import Kind, Shape
from molecule.support import sql_tokens

_RETURNING: Final = re.compile(
    r"\b(?:RETURNING\s|OUTPUT\s+(?=(?:inserted|deleted)\.))(.*?)"
    r"(?:\b(INTO)\b|\b(?:VALUES|SELECT|FROM|WHERE|DEFAULT)\b|;|$)",
    re.IGNORECASE | re.DOTALL,
)
_DOCUMENT: Final = re.compile(r"\$(?!\w)|\*|\(\s*\)")
"""The forms with which an expression can read fields that it does not name."""
_COLUMN: Final = re.compile(r"(\w+)[\"`\]]?\s*(?:,|$)")


class LostResults:
    """Finds the evidence that the steps of one process need a discarded result."""

    def __init__(self, definition: ProcessDefinition) -> None:
        self._definition = definition
        self._reads = discarded_results.later_reads(definition)
        self._flow: flow.Flow | None = None

    def problem(self, step: StepNode, node: YamlNode) -> tuple[str, str] | None:
        """Return the description of a step's lost result and its fix, if there is one."""
        if omitted := self._omitted_column(step):
            return omitted
        if unused := _unused_path(step) or self._overwritten(step):
            return unused
        # Compensation steps read the result as `$result`.
        if not discarded_results.discards(step) or not _returns_data(step) or step.undo:
            return None
        if setting := next((one for one in ("rows", "results") if one in node.items), None):
            return f"the result is discarded, although `{setting}` says how to output it", HINT
        if step.effect is Effect.PURE:
            return "this step only reads data, but its result is discarded", HINT
        if readers := self._reads.get(step.path):
            for name in self._absent(step, readers):
                return discarded_results.describe(name, readers[name]), HINT
        return None

    def _overwritten(self, step: StepNode) -> tuple[str, str] | None:
        """Find a later step that outputs into the same field before any step can have read it."""
        if not _is_lookup(step) or step.output.mode is not OutputMode.INTO:
            return None
        name, level = step.output.into, step.path.removesuffix(step.id)
        for later in step_roles.after(self._definition.steps, step.path):
            is_next = later.path == level + later.id and not later.paths and not later.members
            if not is_next or later.verify is not None or _may_read(later, name):
                break
            may_keep = later.on_error is OnError.CONTINUE or later.when_empty is WhenEmpty.HAND_ON
            if later.output == step.output and later.when is None and not may_keep:
                what = f"step {later.id} overwrites `{name}` before any step reads this result"
                return what, "give each step its own name in `into`"
        return None

    def _omitted_column(self, step: StepNode) -> tuple[str, str] | None:
        """Find a later read of a column that a statement returns to a step that outputs no rows."""
        if not (columns := _returned_columns(step)):
            return None
        if step.output.mode is OutputMode.KEEP:
            self._flow = self._flow or flow.follow(self._definition, {})
            documents = self._flow.inputs.get(step.path)
            own = {
                *discarded_results.names_read(step),
                *(documents.value.fields if documents else ()),
            }
            reads = self._reads.get(step.path, {})
            readers = {name: reads[name] for name in columns if name in reads and name not in own}
        else:
            every = list(self._definition.all_steps())
            readers = discarded_results.output_reads(every, step, columns)
        for name, reader in readers.items():
            what = (
                f"the statement returns `{name}`, which step {reader} reads, but the step outputs "
                "only a row count"
            )
            return what, "use `sql.insert` with `returning` or `sql.call`, and set `output`"
        return None

    def _absent(self, step: StepNode, readers: Readers) -> Iterator[str]:
        """Yield the names that the step's input lacks, and that its result may have."""
        self._flow = self._flow or flow.follow(self._definition, {})
        documents = self._flow.inputs.get(step.path)
        shape = Shape(Kind.OBJECT) if self._has_no_input(step) else documents and documents.value
        if shape is None or not _is_closed(shape):
            return
        result = declared.output_shape(step).innermost
        for name in readers:
            if name == WHOLE:
                if not shape.fields:
                    yield name
            elif name not in shape.fields and (name in result.fields or not _is_closed(result)):
                yield name

    def _has_no_input(self, step: StepNode) -> bool:
        """Return whether the document comes straight from a trigger that usually has no data."""
        trigger = self._definition.trigger
        is_bare = trigger.capabilities.only_starts or discarded_results.is_lookup(trigger)
        if not is_bare or declared.schema_of(trigger.config):
            return False
        if trigger.config.has("input") and trigger.config.anything("input"):
            return False
        earlier = [*step_roles.before(self._definition.steps, step.path), step]
        # A step that reads the input shows that the process is started with one.
        return not any(
            one.output.mode is not OutputMode.KEEP
            or one.data_flow.reads_document
            or any(discarded_results.names_read(one))
            for one in earlier
        )


def _is_lookup(step: StepNode) -> bool:
    """Return whether the step only reads, and its author has asked for the result."""
    output = step.output
    is_wanted = not (output.is_default or output.is_property or output.mode is OutputMode.KEEP)
    return is_wanted and step.kind == "operation" and step.effect is Effect.PURE


def _may_read(step: StepNode, name: str) -> bool:
    """Return whether a step may use a field of its input, by its name or with the document."""
    if step.data_flow.reads_document or step.spec.calls:
        return True
    values = [step.when, step.effect_key, step.once_key, *step.config.all_values()]
    return any(name in one.source or _DOCUMENT.search(one.source) for one in expressions_in(values))


def _unused_path(block: StepNode) -> tuple[str, str] | None:
    """Find a path that ends with a lookup, in a block that does not output that path."""
    if block.spec.per != "block:paths" or block.capabilities.into:
        return None
    if block.capabilities.joins_source:
        return None
    for name, steps in block.paths.items():
        if name != block.component.take and steps and _is_lookup(steps[-1]):
            what = f"the result of step {steps[-1].id} is discarded at the end of path {name}"
            return what, f"set `into: NAME` on this step, and read `NAME.{name}`"
    return None


def _returns_data(step: StepNode) -> bool:
    """Return whether the step's target chooses the result, so that it is more than a receipt."""
    is_request = step.capabilities.purpose is Purpose.REQUEST or step.spec.over_http
    return is_request or "rows" in step.spec.fields


def _returned_columns(step: StepNode) -> list[str]:
    """Return the columns that the statement of a step without `rows` appears to return."""
    if step.connection is None or "statement" not in step.spec.fields or _returns_data(step):
        return []
    statement = step.config.anything("statement")
    text = sql_tokens.guess(statement).code if isinstance(statement, str) else ""
    # A clause inside parentheses feeds the rest of the statement, and one with INTO a table.
    clauses = [
        match[1]
        for match in _RETURNING.finditer(text)
        if not match[2] and text.count("(", 0, match.start()) == text.count(")", 0, match.start())
    ]
    return [name for clause in clauses for name in _COLUMN.findall(clause) if name != "rows"]


def _is_closed(shape: Shape) -> bool:
    return shape.kind is Kind.OBJECT and not shape.is_open
