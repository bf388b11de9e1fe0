"""Find the mapped fields that an update omits if they have no value, leaving the old one stored.

A mapping omits a field without a value, and many writes change only the fields that they get.
Partial updates rely on both, so the combination is only a warning.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import accumulate
from typing import Final, NamedTuple

from molecule.definition.analysis import step_roles
from molecule.definition.mistakes import settings
from molecule.definition.mistakes.settings import Mistake
from molecule.definition.mistakes.terms import bare, chain, is_operator, walk
from molecule.definition.process.model import OutputMode, ProcessDefinition, StepNode
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.expression import source_tree
from molecule.expression.expression import Expression, Expressions, Nested
from molecule.expression.source_tree import Form, Term
from molecule.model.types.shapes import UNKNOWN, Kind, Shape

_CODE: Final = WarningCode.UNCLEARED_FIELD
_LISTED_MAX: Final = 8


class MappedField(NamedTuple):
    """A field of an update, and the step that computes it: a `map`, or the update itself."""

    name: str
    step: StepNode
    tree: Term


def of_write(definition: ProcessDefinition, write: StepNode) -> list[MappedField]:
    """Return the fields that a write would leave unchanged, unless the process intends that."""
    if not write.writes.keeps_omitted:
        return []
    # A write fails if one of these has no value.
    required = {name.casefold() for name in (*write.writes.key, write.writes.version_column)}
    fields = [
        one
        for one in _sent_fields(definition, write)
        if one.name.casefold() not in required and not _is_intended(definition, one)
    ]
    return fields if fields and not _accepts(definition, write) else []


def mistake(fields: Sequence[MappedField], why: str = "for some records") -> Mistake:
    """Return the warning for fields of one write."""
    names = [f"`{one.name}`" for one in fields]
    listed = ", ".join(names[:_LISTED_MAX]) + ", ..." * (len(names) > _LISTED_MAX)
    verb, its = ("has", "its") if len(names) == 1 else ("have", "each")
    steps = " and ".join(dict.fromkeys(one.step.id for one in fields))
    what = f"{listed} {verb} no value {why}, so an update keeps the old value in the target"
    hint = (
        f"to clear it, add `?? null` to {its} expression in step {steps}; to keep it, set "
        f"`accept_warnings: [{_CODE}]`"
    )
    return Mistake(_CODE, what, hint)


def by_declarations(
    definition: ProcessDefinition, write: StepNode, input_of: Callable[[StepNode], Shape]
) -> Iterator[Mistake]:
    """Yield a warning if fields are read from an object that a connector declares as nullable."""
    owners = [
        (one, owner)
        for one in of_write(definition, write)
        if (owner := _nullable_owner(definition, one, input_of))
        and not _is_selected_by(definition, write, {one.name, *owner.split(".")})
    ]
    if owners:
        nulls = list(dict.fromkeys(f"`{owner}`" for _, owner in owners))[:_LISTED_MAX]
        yield mistake([one for one, _ in owners], f"if {' or '.join(nulls)} is null")


def _sent_fields(definition: ProcessDefinition, write: StepNode) -> Iterator[MappedField]:
    if write.config.has("values"):
        # A template fails for a missing value instead of omitting its field.
        if isinstance(values := write.config.anything("values"), Expressions):
            yield from _fields(write, values.items)
    elif not write.config.has("body"):
        for step in step_roles.before(definition.steps, write.path):
            if _maps_all_inputs(step, write):
                for one in _fields(step, step_roles.assignments(step)):
                    if step_roles.origin(definition.steps, write.path, one.name) is step:
                        yield one


def _fields(step: StepNode, expressions: Mapping[str, Expression]) -> Iterator[MappedField]:
    for name, expression in expressions.items():
        if not (name.endswith("[]") or isinstance(expression, Nested)):
            yield MappedField(name, step, bare(source_tree.parse(expression.source)))


def _maps_all_inputs(step: StepNode, later: StepNode) -> bool:
    return (
        step.capabilities.maps_fields
        and step.when is None
        and step.output.mode is OutputMode.REPLACE
        and later.path.startswith(step.path.removesuffix(step.id))
    )


def _copied(definition: ProcessDefinition, field: MappedField) -> MappedField | None:
    """Return the field of an earlier `map` that a field only copies."""
    if field.tree.form is not Form.NAME:
        return None
    step = step_roles.origin(definition.steps, field.step.path, field.tree.text)
    if step is None or not step.capabilities.maps_fields:
        return None
    fields = _fields(step, step_roles.assignments(step))
    return next((one for one in fields if one.name == field.tree.text), None)


def _is_intended(definition: ProcessDefinition, field: MappedField) -> bool:
    """Return whether a field has a condition, as in `a ? b` or `a[$ != ""]`, or is accepted."""
    tree = field.tree
    if is_operator(tree, "[") and tree.operands[1].form is not Form.NUMBER:
        return True
    if any(is_operator(one, "?") for one in walk(tree)) or _accepts(definition, field.step):
        return True
    earlier = _copied(definition, field)
    return earlier is not None and (
        earlier.step.when is not None or _is_intended(definition, earlier)
    )


def _accepts(definition: ProcessDefinition, step: StepNode) -> bool:
    outer = set(accumulate(step.path.split("/"), "{}/{}".format))
    return any(_CODE in x.accepted_warnings for x in definition.all_steps() if x.path in outer)


def _nullable_owner(
    definition: ProcessDefinition, field: MappedField, input_of: Callable[[StepNode], Shape]
) -> str:
    """Return the path of the nullable object that a field is read from, or an empty string."""
    while earlier := _copied(definition, field):
        field = earlier
    terms = chain(field.tree, ".")
    if len(terms) < 2 or any(one.form is not Form.NAME for one in terms):
        return ""
    names = [one.text for one in terms]
    source = step_roles.origin(definition.steps, field.step.path, names[0])
    if source is None or source.spec.output_schema is None:
        return ""
    shape = input_of(field.step)
    for count, name in enumerate(names[:-1], 1):
        shape = shape.fields.get(name, UNKNOWN)
        if shape.kind is Kind.OBJECT and shape.nullable:
            return ".".join(names[:count])
    return ""


def _is_selected_by(definition: ProcessDefinition, write: StepNode, names: set[str]) -> bool:
    """Return whether a condition on the way to a write reads one of these names."""
    steps = (x for x in definition.all_steps() if step_roles.is_inside(write.path, x))
    return any(
        term.form is Form.NAME and term.text in names
        for step in (*step_roles.before(definition.steps, write.path), *steps, write)
        for setting in settings.of_step(step)
        if setting.keys[-1] in ("if", "when") and isinstance(setting.value, Expression)
        for term in walk(source_tree.parse(setting.value.source))
    )
