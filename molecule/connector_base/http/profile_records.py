"""The inputs of a profile's steps, and the declared fields of their records."""

import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.contract import Reply, Request
from molecule.component.conversions.declared_values import DeclaredValues, TypedDecimals
from molecule.component.conversions.filter_values import is_empty
from molecule.component.conversions.record_columns import column
from molecule.component.imported_api import RECORD, ApiOperation, Declared
from molecule.component.spec import Field
from molecule.connector_base.http import incremental
from molecule.connector_base.http.empty_filters import EmptyFilters
from molecule.expression.expression import data_error, format_value
from molecule.expression.names import Names
from molecule.expression.template import tagged_value
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.errors import InvalidConfig
from molecule.model.types.field_types import Family, completed, have_form, nest, unnest

PAGES_MAX: Final = Field.integer(
    "Fail if the list has more than this many pages.",
    default=100_000,
    minimum=1,
    maximum=10_000_000,
)
CHANGES: Final = {
    "since": Field.template(
        "Time from which to list changed records. With `cursor`, where the first load starts.",
        required=False,
    ),
    "cursor": replace(
        incremental.FIELDS["cursor"],
        doc=f"{incremental.FIELDS['cursor'].doc} A record that is deleted, or that no longer "
        "matches the step's filters, is not output, so its copy keeps the former values.",
    ),
    "lookback": incremental.FIELDS["lookback"],
}
"""The settings with which a `list` step outputs only the changed records."""
OPTIONAL: Final = Field.boolean("Output null instead of failing if there is no such record.")
_UNDECLARED: Final = object()
_FAMILIES: Final = {
    "string": Family.TEXT,
    "integer": Family.INTEGER,
    "number": Family.DECIMAL,
    "decimal": Family.DECIMAL,
    "boolean": Family.BOOLEAN,
    "date": Family.DATE,
    "time": Family.TIME,
    "timestamp": Family.TIMESTAMP,
    "timestamptz": Family.TIMESTAMP_WITH_ZONE,
    "datetime": Family.TIMESTAMP_WITH_ZONE,
    "uuid": Family.UUID,
    "array": Family.JSON,
    "object": Family.JSON,
}
"""The declared types that have an SQL type. The values of the others show their own."""
_SELECTING: Final = re.compile(r"(?i).*fields(?:\[\w+\])?|\$?select|properties|columns")
"""The names of the parameters with which an API is asked for only some fields of its records."""
_UNTYPED: Final = "untyped_fields"
"""The entry of a page's request that names the fields whose values did not fit on earlier pages."""


def cursor_settings(config: Config) -> dict[str, Any]:
    """Return a step's `CHANGES` as an incremental load reads them. Raises `InvalidConfig`."""
    since, cursor, lookback = (config.anything(x) if x in config else None for x in CHANGES)
    if since and cursor and not since.fixed:
        raise InvalidConfig("since: must be a literal if the step has a `cursor`")
    return {
        "cursor": cursor,
        "since": since.shape if since and cursor else None,
        "lookback": lookback,
    }


class StepInputs:
    """Evaluates a step's inputs, which are all that the templates of a profile can read."""

    def __init__(self, operation: ApiOperation, config: Config, declared: Declared) -> None:
        self._inputs, self._defaults = operation.inputs, declared.defaults
        self._types = DeclaredValues(declared.inputs)
        self._is_record = RECORD in operation.binding
        self.decimals = TypedDecimals(
            declared.decimals, declared.fields if self._is_record else declared.inputs
        )
        self._key_words = frozenset(re.findall(r"\w+", str(operation.binding.get("key", ""))))
        self.templates = {
            name: template
            for name in operation.inputs
            if (template := config.optional_template(name)) is not None
        }
        self.filters = EmptyFilters(operation, config)
        # A literal such as `domain: []` is empty on purpose. IDs and searches have their own rules.
        self._filter_names = {
            name
            for name, template in self.templates.items()
            if operation.effect is Effect.PURE
            and (operation.inputs[name].required or not template.fixed)
            and not (self._is_record and name in ("record_id", "match"))
        }

    def of(self, document: Document, names: Names) -> dict[str, Any]:
        """Return the inputs by name, and the parameters under `params`. Raises `StepError`."""
        visible = document.summarized()
        params: dict[str, Any] = {}
        inputs: dict[str, Any] = {"params": params}
        for name, one in self._inputs.items():
            template = self.templates.get(name)
            if template is None or (
                name in self._filter_names
                and not self.filters.is_sent(name, template, visible, names)
            ):
                value = self._defaults.get(name)
            elif self.decimals and (name == "values" or not self._is_record):
                path = () if self._is_record else (name,)
                value = self.decimals.written(tagged_value(template, visible, names), path=path)
            else:
                value = template.value(visible, names)
            # Without its value, a path or a filter would select other records.
            is_blank = is_empty(value) if name == "record_id" else value in (None, "")
            if is_blank and (one.required or (template and name == "version")):
                problem = "must not be null or empty; skip such documents with `when`"
                raise data_error(f"{name}: {problem}", field=name)
            (params if one.binding.get("in") == "params" else inputs)[name] = value
        return dict(self._types.written(inputs))

    def key_sources(self) -> tuple[object, ...]:
        """Return the templates of the inputs that the binding's `key` reads."""
        return tuple(
            template
            for name, template in self.templates.items()
            if name in self._key_words and not template.fixed
        )


class RecordFields:
    """Types the declared fields, and converts between null and their spelling of "nothing"."""

    def __init__(self, declared: Declared) -> None:
        self._declared, self._fields = declared, declared.fields
        self._empty = [
            (name.split("."), one.get("empty", _UNDECLARED)) for name, one in self._fields.items()
        ]
        self._shown = [x for x in self._empty if not self._fields[".".join(x[0])].get("write_only")]
        self._other_empty, self._types = declared.empty, DeclaredValues(declared.fields)
        members = {
            f"{name}.{member}": Family.DECIMAL
            for name, one in self._fields.items()
            for member in one.get("decimal_members") or ()
        }
        typed = {name: one for name, one in self._fields.items() if one.get("type") in _FAMILIES}
        # The members come first, so that the JSON type of a field that is always null wins.
        self._families = members | {
            name: _FAMILIES[one["type"]]
            for name, one in typed.items()
            # A JSON type would replace the types of the field's typed members.
            if not any(other.startswith(f"{name}.") for other in typed)
        }

    def with_described(self, fields: Mapping[str, Mapping[str, Any]]) -> RecordFields:
        """Add the fields that the application describes. The profile's own declarations win."""
        if fields.keys() <= self._fields.keys():
            return self
        return RecordFields(replace(self._declared, fields={**fields, **self._fields}))

    def check_writable(self, config: Config, *, is_update: bool = False) -> None:
        """Raise `InvalidConfig` if `values` names a field that the application would ignore."""
        template = config.optional_template("values") if "values" in config else None
        for name in template.shape if template and isinstance(template.shape, dict) else ():
            if self._fields.get(name, {}).get("read_only"):
                raise InvalidConfig(f"values.{name}: the field is read-only; remove it")
            if is_update and self._fields.get(name, {}).get("create_only"):
                raise InvalidConfig(f"values.{name}: only a create can set this field; remove it")

    def sets_only_plain_fields(self, config: Config) -> bool:
        """Return whether an update cannot add a line or a comment, so that repeating it is safe."""
        template = config.optional_template("values") if "values" in config else None
        writable = [name for name, one in self._fields.items() if not one.get("read_only")]
        names = template.shape if template and isinstance(template.shape, dict) else writable
        return bool(names) and all(
            self._families.get(name, Family.JSON) is not Family.JSON
            and not self._fields.get(name, {}).get("write_only")
            for name in names
        )

    def check_plain(self, values: Any) -> None:
        """Raise `StepError` if an update that was judged by its profile has an undeclared list."""
        for name, value in values.items() if isinstance(values, dict) else ():
            if value and isinstance(value, list) and name not in self._fields:
                raise data_error(
                    f"{name}: the profile does not declare this list, so a later run could add its "
                    "items again; name the fields to write in `values`, or add `once_per`",
                    field=name,
                )

    def searched(self, match: Any) -> Any:
        """Return the values of a search in the forms in which a write would have stored them."""
        return self._types.written(match)

    def searched_value(self, value: Any, names: Sequence[str]) -> Any:
        """Convert the value of a search, if all the fields that it may be in take the same form."""
        forms = [self.searched({name: value})[name] for name in names]
        return forms[0] if len(set(map(repr, forms))) == 1 else value

    def searched_strings(self, match: Mapping[str, Any]) -> dict[str, str]:
        """Return the `searched` values of string fields, which have one spelling, as they read."""
        return {
            name: str(value)
            for name, value in self._types.decoded(match).items()
            if self._fields.get(name, {}).get("type") == "string" and type(value) in (str, int)
        }

    def is_same_string(self, name: str, stored: str, searched: str) -> bool:
        """Compare two values of a field. Many applications ignore case and padding."""
        if self._fields.get(name, {}).get("html"):  # In HTML, several spaces count as one.
            stored, searched = (" ".join(one.split()) for one in (stored, searched))
        return stored.strip().casefold() == searched.strip().casefold()

    def read(self, record: Any, selected: Collection[str] | None = None) -> Any:
        """Return a record with its declared types, and null for each absent or empty field.

        If only the `selected` fields were asked for, the absence of another one says nothing.
        """
        return self._read_page((record,), selected)[0]

    def _read_page(self, records: Sequence[Any], selected: Collection[str] | None) -> Sequence[Any]:
        records = self._types.read_all(records)
        for path, empty in self._shown:
            values = column(records, path, _UNDECLARED)
            if values is None or _UNDECLARED in values or empty in values:
                is_read = selected is None or any(name in selected for name in path)
                records = [_read(one, path, empty, is_read=is_read) for one in records]
        return records

    def read_all(
        self, reply: Reply, request: Request | None = None, selected: Collection[str] | None = None
    ) -> Reply:
        """Apply `read` to each record of a reply, and declare the types that its values fit.

        The types of a list's last page apply to all pages, so each `request` for a page carries the
        fields that have lost their type.
        """
        if not self._empty:
            return reply
        records = tuple(self._read_page(reply.values, selected))
        untyped = list(request.body.get(_UNTYPED, ())) if request else []
        declared = nest(reply.types)
        for name, family in self._families.items():
            if name in untyped:
                continue
            path = name.split(".")
            if _all_fit(records, path, family):
                declared = completed(_nested(path, family.value), declared)
            else:
                untyped.append(name)
        following = reply.next_request
        if following is not None and untyped:
            following = replace(following, body={**following.body, _UNTYPED: untyped})
        return replace(reply, values=records, types=unnest(declared), next_request=following)

    def written(self, values: Any) -> dict[str, Any]:
        """Return the values of a write in the application's forms, with its spelling of null."""
        if not isinstance(values, dict):
            problem = f"values: must be a map of fields, got {format_value(values)}"
            raise data_error(problem, field="values")
        values = self._types.written(values)
        for path, empty in self._empty:
            values = values if empty is _UNDECLARED else _written(values, path, empty)
        return {
            name: self._other_empty if value is None and name not in self._fields else value
            for name, value in values.items()
        }


def selected_fields(parameters: Iterable[tuple[str, Any]]) -> list[str] | None:
    """Return the names in the parameters that select fields, or None if a read gets all fields."""
    lists = [str(value) for name, value in parameters if value and _SELECTING.fullmatch(name)]
    if not lists or any("*" in one for one in lists):
        return None
    return [name for one in lists for name in re.findall(r"\w+", one)]


def counted(reply: Reply) -> Reply:
    """Return a page as `{count, value}`, because `verify` needs a document even without a match."""
    if not reply.values and reply.next_request is not None:
        return reply
    types = {"value": nest(reply.types)} if reply.types else {}
    result = {"count": len(reply.values), "value": list(reply.values)}
    return Reply((result,), reply.detail, types=types)


def _all_fit(records: Sequence[Any], path: Sequence[str], family: Family) -> bool:
    values = column(records, path)
    if values is None:
        return all(_fits(record, path, family) for record in records)
    if family is Family.TEXT:  # Every string has this form.
        values = [one for one in values if type(one) is not str]
    return all(_fits(one, (), family) for one in values if one is not None)


def _fits(value: Any, path: Sequence[str], family: Family) -> bool:
    for at, name in enumerate(path):
        if isinstance(value, list):
            return all(_fits(item, path[at:], family) for item in value)
        if not isinstance(value, Mapping):
            return value is None
        value = value.get(name)
    if family is Family.JSON:
        # Only null hides that a field is a list or an object. Steps such as `sql.transform` give
        # an actual one a more specific type than JSON.
        return value is None
    return have_form(family, (value,))


def _nested(path: Sequence[str], declared: str) -> str:
    for name in reversed(path):
        declared = nest({name: declared})
    return declared


def _read(holder: Any, path: Sequence[str], empty: Any, *, is_read: bool) -> Any:
    if type(holder) is not dict and not isinstance(holder, Mapping):
        return holder
    whole = ".".join(path)
    name, *rest = (whole,) if whole in holder else path  # A name may contain a dot.
    if not (is_read or name in holder):
        return holder
    value = holder.get(name)
    if rest:
        value = _read(value, rest, empty, is_read=is_read)
    elif type(value) is type(empty) and value == empty:
        value = None
    return holder if name in holder and value is holder[name] else {**holder, name: value}


def _written(holder: Any, path: Sequence[str], empty: Any) -> Any:
    name, *rest = path
    if not isinstance(holder, dict) or name not in holder:
        return holder
    if rest:
        return {**holder, name: _written(holder[name], rest, empty)}
    return {**holder, name: empty} if holder[name] is None else holder
