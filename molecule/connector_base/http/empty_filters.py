"""Fail a profile's read whose filter is empty, unless the step declares the filter optional."""

from collections.abc import Collection
from dataclasses import replace
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.conversions.filter_values import is_empty
from molecule.component.imported_api import ApiOperation
from molecule.component.mappings.field_plans import plans_of
from molecule.component.spec import Field
from molecule.expression.expression import NOTHING, data_error, format_value
from molecule.expression.names import Names
from molecule.expression.template import Template
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.naming.ids import DocumentId

_SETTING: Final = "optional_filters"
_FIELD: Final = Field.texts(
    "Filters to leave out if their value is missing, null or empty. Any other empty filter fails "
    "the document.",
    required=False,
)
_SKIP: Final = "skip such documents with `when`"


def setting(operation: ApiOperation, *, has_filters: bool) -> dict[str, Field]:
    """Return `optional_filters` if the step reads, and has anything that it could leave out."""
    applies = operation.effect is Effect.PURE and (has_filters or _optional_inputs(operation))
    return {_SETTING: _FIELD} if applies and _SETTING not in operation.inputs else {}


def check_match(match: Any) -> None:
    """Raise `StepError` unless a `find` step has one value for each field."""
    if not (isinstance(match, dict) and match):
        problem = f"must be a map of fields to values that are not empty, got {format_value(match)}"
        raise data_error(f"match: {problem}", field="match")
    for name, value in match.items():
        check_searched(f"match.{name}", value)


def check_searched(where: str, value: Any) -> None:
    """Raise `StepError` if the value to compare a field with is empty or a list."""
    field = where.partition(".")[0]
    if is_empty(value):
        raise data_error(f"{where}: must not be null or empty; {_SKIP}", field=field)
    if isinstance(value, list):
        raise data_error(
            f"{where}: must be one value, but is a list; use one document for each value, or a "
            "filter of the `list` step",
            field=field,
        )
    for name, member in value.items() if isinstance(value, dict) else ():
        check_searched(f"{where}.{name}", member)


def side_parameters(params: Template, names: Names) -> Any:
    """Evaluate the `params` of a sync side. Raises `StepError` if a computed one is empty."""
    document = Document(DocumentId("0"), {})
    for name, shape in params.shape.items() if isinstance(params.shape, dict) else ():
        parts = replace(params, shape=shape).interpolated
        if any(is_empty(part.value(document, names)) for part in parts):
            raise data_error(
                f"params.{name}: must not be null or empty, because the side could then have "
                "other records, or all of them; give it a value, or remove the parameter",
                field="params",
            )
    return params.value(document, names)


def check_side_query(query: Template, names: Names) -> None:
    """Raise `StepError` if an entry that a sync side computes from variables is empty."""
    document = Document(DocumentId("0"), {})
    for name, shape in query.shape.items() if isinstance(query.shape, dict) else ():
        parts = [one for one in replace(query, shape=shape).interpolated if one.is_constant]
        if any(_has_no_value(part.value(document, names)) for part in parts):
            raise data_error(
                f"query.{name}: must not be null or empty, because the side could then have "
                "other records, or all of them; give it a value, or remove the entry",
                field="query",
            )


def _has_no_value(value: Any) -> bool:
    return value is NOTHING or is_empty(value)


class EmptyFilters:
    """Decides whether a step sends a filter, leaves it out, or fails."""

    def __init__(self, operation: ApiOperation, config: Config) -> None:
        has_setting = _SETTING in config and _SETTING not in operation.inputs
        self._optional = frozenset(config.texts(_SETTING) if has_setting else ())
        self._required = {name for name, one in operation.inputs.items() if one.required}
        if self._optional:
            _check_names(self._optional, operation, config)

    def is_sent(self, name: str, template: Template, document: Document, names: Names) -> bool:
        """Return False if the filter `name` is left out. Raises `StepError` if it cannot be."""
        # Each expression counts, because `~${text}` is not empty even if the text is.
        values = [part.value(document, names) for part in template.interpolated]
        values = values or [template.value(document, names)]
        empty = list(map(_has_no_value, values))
        if not any(empty):
            return True
        if all(empty) and name in self._optional:
            return False
        raise self._error(name, template.field, can_be_optional=all(empty))

    def entries(self, template: Template, document: Document, names: Names) -> dict[str, Any]:
        """Evaluate a map of filters, without those that are left out. Raises `StepError`."""
        field = template.field
        if not isinstance(template.shape, dict):
            values = template.value(document, names)
            if not isinstance(values, dict):
                raise data_error(f"{field}: must be a map of names to values", field=field)
            # An object constructor drops the entries that have no value.
            named = (
                name
                for part in template.interpolated
                for name, plan in plans_of(part).items()
                if not plan.is_conditional
            )
            values = dict.fromkeys(named) | values
            if not (values or self._optional):
                raise self._error(field, field, can_be_optional=True)
            template = Template(values, field, fixed=True)
        return self._members("", template, document, names)

    def _members(
        self, owner: str, template: Template, document: Document, names: Names
    ) -> dict[str, Any]:
        result = {}
        for key, shape in template.shape.items():
            name, entry = owner or key, replace(template, shape=shape)
            entry = replace(entry, field=f"{template.field}.{key}")
            if not (isinstance(shape, dict) and shape):
                if not self.is_sent(name, entry, document, names):
                    continue
                entry = Template(entry.value(document, names), entry.field, fixed=True)
            is_map = isinstance(entry.shape, dict)
            result[key] = self._members(name, entry, document, names) if is_map else entry.shape
        return result

    def _error(self, name: str, where: str, *, can_be_optional: bool) -> StepError:
        fix = _SKIP
        if can_be_optional and name not in self._required:
            fix += f", or set `{_SETTING}: [{name}]` to read without this filter"
        return data_error(
            f"{where}: must not be null or empty, because the application could then return "
            f"other records, or all of them; {fix}",
            field=where.partition(".")[0],
        )


def _optional_inputs(operation: ApiOperation) -> list[str]:
    return [name for name, one in operation.inputs.items() if not one.required]


def _check_names(optional: Collection[str], operation: ApiOperation, config: Config) -> None:
    known = [name for name in _optional_inputs(operation) if config.has(name)]
    for name in ("query", "options", "filter"):
        if name in operation.inputs or not config.has(name):
            continue
        shape = config.template(name).shape
        if name != "filter" and not isinstance(shape, dict):
            return  # An expression computes the names.
        known += [name] if name == "filter" else shape
    if unknown := set(optional).difference(known):
        raise InvalidConfig(
            f"{_SETTING}: {min(unknown)} is not a filter that this step can leave out "
            f"(known: {', '.join(sorted(known)) or 'none'})"
        )
