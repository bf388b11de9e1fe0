"""List the expressions and the literal strings in a step's settings, with the use of each."""

import re
from collections.abc import Callable, Iterable, Iterator
from enum import Enum, auto
from typing import Final, NamedTuple

from molecule.component.purposes import Purpose
from molecule.component.sort_key import SortKey
from molecule.component.spec import FieldKind
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import StepNode
from molecule.definition.shapes.problems import Keys
from molecule.expression.expression import Expression, Expressions, Nested
from molecule.expression.template import StringTemplate, Template

_NAMES_FIELD: Final = re.compile(
    r"(?i)process|queue|table|columns?|property|attribute|\$?(?:select|expand|include|sort.*)"
    r"|.*(?:fields?(?:_?name)?|_by|(?-i:By)|orderby)"
)
"""The settings and parameters whose literal often is the name of a field on purpose."""
_AFTER_STEP: Final = ("until", "result", "records", "where")
"""Expressions that blocks and list operations evaluate against something other than the input."""


class Severity(Enum):
    """The consequence of a mistake."""

    ERROR = auto()
    """The deployment is refused. The hint says how to state any other intent."""
    ADVICE = auto()
    """The setting may be meant as it is."""


class Mistake(NamedTuple):
    """A probable mistake. Invariant: its text holds no value from a document."""

    severity: Severity
    what: str
    hint: str


class Use(Enum):
    """What a step does with the result of a setting."""

    OTHER = auto()
    FIELD = auto()
    """The result becomes a field of a document or of a request."""
    KEY = auto()
    """The result must tell documents apart, or order them."""


class Setting(NamedTuple):
    """One expression, or one string of a template. `keys` is its path in the step's YAML."""

    keys: Keys
    value: Expression | StringTemplate | str
    use: Use = Use.OTHER
    reads_input: bool = True

    @property
    def name(self) -> str:
        """The innermost name, such as that of a mapping's field."""
        return next(key for key in reversed(self.keys) if isinstance(key, str))

    @property
    def parts(self) -> tuple[str | Expression, ...]:
        """The literal strings and the expressions, in order."""
        return self.value.parts if isinstance(self.value, StringTemplate) else (self.value,)

    @property
    def may_name_field(self) -> bool:
        """Whether a literal that equals a field's name was probably meant to read that field."""
        is_listed = self.keys[0] == "query" and isinstance(self.keys[-1], int)
        return not (is_listed or _NAMES_FIELD.fullmatch(self.name))


def of_step(step: StepNode) -> Iterator[Setting]:
    """Yield the settings of a step, starting with its `when`."""
    yield from _in(step.when, ("when",), Use.OTHER)
    yield from _in(step.effect_key, ("effect_key",), Use.KEY)
    yield from _in(step.source_version, ("source_version",), Use.OTHER)
    if step.once_per is not None:
        yield from _in(step.once_key, ("once_per", step.once_per.name), Use.OTHER)
    inputs = _input_settings(step)
    for name, field in step.spec.fields.items():
        if not step.config.has(name):
            continue
        value = step.config.anything(name)
        is_compiled = field.kind in (FieldKind.KEYS, FieldKind.RULES)
        if is_compiled or isinstance(value, Expression | Expressions | Template):
            for setting in _in(value, (name,), _use(step, name, value)):
                yield setting._replace(reads_input=name in inputs)
    for name, path in step.config.named.items():
        for key in step.spec.path_fields:
            if isinstance(value := path.anything(key), Expression):
                yield Setting((step.spec.named_paths or "", name, key), value)


def _input_settings(step: StepNode) -> set[str]:
    """Return the settings that the step certainly evaluates against each input document."""
    if not step.follows_conventions and step.data_flow.reads is None:
        fields = step.spec.fields
        return {one for one in step_roles.input_settings(step) if fields[one].value_schema}
    names, config = set(step_roles.input_settings(step)), step.config
    if step.capabilities.maps_fields and (step_roles.flattens(step) or config.has("group_by")):
        return set()
    if step.capabilities.purpose is Purpose.SUMMARISE:
        names.discard("to")
    return names.difference(_AFTER_STEP)


def _use(step: StepNode, name: str, value: object) -> Use:
    if isinstance(value, Template) or (step.capabilities.maps_fields and name == "to"):
        return Use.FIELD
    is_keyed = step.capabilities.claims_keys or step.capabilities.compares_baseline
    selects = step.spec.per == "list" and step.spec.keeps
    return Use.KEY if (is_keyed or selects) and name in ("key", "by") else Use.OTHER


def _in(value: object, keys: Keys, use: Use) -> Iterator[Setting]:
    match value:
        case Nested():
            yield from _in(value.inside, keys, use)
        case Expression() | StringTemplate() | str():
            yield Setting(keys, value, use)
        case Expressions():
            yield from _in(dict(value.items), keys, use)
        case Template():
            yield from _in(value.shape, keys, use)
        case SortKey():
            yield Setting((*keys, "by"), value.expression, Use.KEY)
        case (str(), Expression() as rule):
            yield Setting((*keys, "that"), rule)
        case dict():
            for key, item in value.items():
                yield from _in(item, (*keys, key), use)
        case list() | tuple():
            for index, item in enumerate(value):
                yield from _in(item, (*keys, index), use)


def unless_read(own: Iterable[Setting], is_field: Callable[[str], bool]) -> Callable[[str], bool]:
    """Narrow a test for fields to those that no expression of a step is, as a whole.

    In `{property: email, value: "${email}"}`, the literal is the field's name on purpose.
    """
    parts = (part for one in own for part in one.parts if isinstance(part, Expression))
    read = {part.source.strip().strip("`") for part in parts}
    return lambda path: path not in read and is_field(path)
