"""Infer the shapes of a step's expressions and templates, and collect their problems."""

from dataclasses import dataclass
from functools import partial
from itertools import islice
from typing import Any, NamedTuple

from molecule.component.config import Config
from molecule.component.sort_key import SortKey
from molecule.definition.process.model import SourceLocation
from molecule.definition.shapes import expressions, fitting, inferred
from molecule.definition.shapes.problems import (
    LIST_HINT,
    PROBLEMS_MAX,
    Excerpt,
    Keys,
    Problem,
    field_hint,
)
from molecule.expression.expression import Expression, Expressions, Nested
from molecule.expression.template import StringTemplate, Template
from molecule.model.types.shapes import UNKNOWN, Kind, Shape, list_of


class Documents(NamedTuple):
    """The shapes of the documents at one point of a process, and of their variables."""

    value: Shape = UNKNOWN
    trigger: Shape = UNKNOWN
    parent: Shape = UNKNOWN
    properties: Shape = UNKNOWN


@dataclass(slots=True)
class Settings:
    """The settings of one step, applied to its input. With `problems` None, nothing is reported."""

    config: Config
    place: SourceLocation
    documents: Documents
    problems: list[Problem] | None
    source: Shape | None = None
    """For a join, the shape of a document of its `source`."""

    def get(self, name: str) -> Any:
        """Return the value of a field, or None if the step has no such field."""
        return self.config.anything(name) if name in self.config else None

    def field(self, name: str, context: Shape | None = None) -> Shape:
        """Return the shape of a field's result for `context`, by default for the document."""
        return self.shape(self.get(name), (name,), context or self.documents.value)

    def shape(self, setting: object, keys: Keys, context: Shape) -> Shape:
        """Return the shape of the result of any compiled setting."""
        match setting:
            case Nested():
                return self.shape(setting.inside, keys, context)
            case Expression():
                _, trigger, parent, properties = self.documents
                variables = {"$trigger": trigger, "$parent": parent, "$properties": properties}
                report = partial(self.report, keys) if self._room else None
                return expressions.infer(setting.source, context, variables, report)
            case Expressions():
                fields = {}
                for key, item in setting.items.items():
                    name, shape = key.removesuffix("[]"), self.shape(item, (*keys, key), context)
                    fields[name] = shape if name == key else list_of(inferred.item_of(shape))
                return inferred.record(fields)
            case Template():
                return self._template(setting.shape, keys, context)
            case SortKey():
                self.shape(setting.expression, (*keys, "by"), context)
            case (str(), Expression() as condition):
                self.shape(condition, (*keys, "that"), context)
            case tuple():
                for index, item in enumerate(setting):
                    self.shape(item, (*keys, index), context)
        return UNKNOWN

    def fit(self, shape: Shape, target: Shape, name: str, keys: Keys) -> None:
        """Report where `shape`, the result of the setting at `keys`, does not fit `target`."""
        misfits = islice(fitting.misfits(shape, target, name), self._room)
        for path, what, hint, is_in_key, is_certain in misfits:
            if self.problems is not None:
                at = (*keys, *path) if keys else ()
                self.problems.append(
                    Problem(self.place, at, what, hint, None, is_in_key, is_certain)
                )

    def require(self, shape: Shape, target: Shape, name: str, key: str) -> None:
        """Report the fields that `target`, the setting `key`, requires and `shape` never has."""
        if shape.kind is Kind.OBJECT and not shape.is_open:
            for field, declared in target.fields.items():
                if declared.required and field not in shape.fields and self._room:
                    what = f"{name} requires the field {field}, which is missing"
                    self.report(
                        (key, field), what, field_hint(field, shape.fields), is_certain=True
                    )

    def report(
        self,
        keys: Keys,
        what: str,
        hint: str,
        excerpt: Excerpt | None = None,
        *,
        is_certain: bool = False,
    ) -> None:
        """Record a problem of the setting at `keys`."""
        if self.problems is not None:
            self.problems.append(
                Problem(self.place, keys, what, hint, excerpt, is_certain=is_certain)
            )

    @property
    def _room(self) -> int:
        return 0 if self.problems is None else max(0, PROBLEMS_MAX - len(self.problems))

    def _template(self, part: object, keys: Keys, context: Shape) -> Shape:
        match part:
            case StringTemplate(parts=(Expression() as only,)):
                return self.shape(only, keys, context)
            case StringTemplate():
                for one in part.parts:
                    if isinstance(one, Expression) and inferred.is_many(
                        self.shape(one, keys, context)
                    ):
                        what = f"{one.source.strip()} is a list, but a string needs a single value"
                        self.report(keys, what, LIST_HINT, Excerpt(one.source, 0, one.source))
                return inferred.TEXT
            case dict():
                return inferred.record(
                    {key: self._template(one, (*keys, key), context) for key, one in part.items()}
                )
            case list():
                items = (self._template(one, (*keys, at), context) for at, one in enumerate(part))
                return list_of(inferred.union(items))
        return inferred.literal(part)
