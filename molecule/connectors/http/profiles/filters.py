"""Spell the query of a profile's read, and refuse a parameter that would be ignored."""

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Any
from urllib.parse import unquote

from molecule.component.config import Config
from molecule.component.conversions.filter_values import ListStyles, is_empty
from molecule.connector_base.http.empty_filters import EmptyFilters, check_side_query
from molecule.connector_base.http.parameters import to_pairs
from molecule.expression.expression import data_error
from molecule.expression.names import Names
from molecule.expression.template import StringTemplate, Template
from molecule.model.document import Document
from molecule.model.errors import InvalidConfig


class StepQuery:
    """The `query` of a step that reads a list."""

    def __init__(self, query: Template, side: Config, request: Config, empty: EmptyFilters) -> None:
        self._query, self._empty = query, empty
        self._styles = ListStyles(side.text_map("list_styles"))
        self._known = KnownFilters(side, request) if side.has("filters") else None
        if self._known:
            self._known.check_literal(query)
        for name, shape in _leaves(query.shape if isinstance(query.shape, dict) else {}).items():
            if is_empty(shape):
                raise InvalidConfig(
                    f"query.{name}: is empty, so the application could return all records; give "
                    "it a value, or remove it"
                )
            if isinstance(shape, list):
                literals = [item for item in shape if not isinstance(item, StringTemplate)]
                self._styles.spelled(name, literals)

    def pairs(self, document: Document, names: Names) -> list[tuple[str, str]]:
        """Return the parameters for one document. Raises `StepError`."""
        entries = self._empty.entries(self._query, document, names)
        values = _leaves({name: one for name, one in entries.items() if not is_empty(one)})
        if self._known:
            self._known.check(values)
        return to_pairs(_with_lists(values, self._styles), "query")


@dataclass(frozen=True, slots=True)
class _ProfileQuery(Template):
    """The `query` of a profile's own request, into which a step's input may put a list."""

    styles: ListStyles | None = None
    is_of_side: bool = False

    def value(self, document: Document, names: Names) -> Any:
        if self.is_of_side:
            check_side_query(self, names)
        values = Template.value(self, document, names)
        if self.styles is None or not isinstance(values, dict):
            return values
        shapes = self.shape if isinstance(self.shape, dict) else {}
        result: dict[str, Any] = {}
        for name, value in values.items():
            # The profile's author has chosen to repeat a parameter that is written as a list.
            is_written = isinstance(shapes.get(name), list)
            entry = {name: value}
            result |= entry if is_written else _with_lists(_leaves(entry), self.styles)
        return result


def with_list_styles(request: Config, side: Config) -> Config:
    """Return a profile's request, whose `query` spells each computed list as declared."""
    query, styles = request.optional_template("query"), ListStyles(side.text_map("list_styles"))
    if query is None or query.fixed:
        return request
    spelled = _ProfileQuery(query.shape, query.field, query.fixed, styles)
    return request.with_value("query", spelled)


def with_side_filters(request: Config, side: Config) -> Config:
    """Return a sync side's request, whose computed `query` entries follow the rules of a step's."""
    query = request.template("query")
    if query.fixed:
        return request
    declared = side.text_map("list_styles") if "list_styles" in side else {}
    styles = ListStyles(declared) if declared else None
    return request.with_value(
        "query", _ProfileQuery(query.shape, query.field, query.fixed, styles, is_of_side=True)
    )


def _leaves(values: Mapping[str, Any]) -> dict[str, Any]:
    """Return the members of nested maps under names such as `page[size]`."""
    result: dict[str, Any] = {}
    for name, value in values.items():
        if isinstance(value, dict) and value:
            result |= _leaves({f"{name}[{key}]": value[key] for key in sorted(value)})
        else:
            result[name] = value
    return result


def _with_lists(values: Mapping[str, Any], styles: ListStyles) -> dict[str, Any]:
    result: dict[str, Any] = {}
    for name, value in values.items():
        try:
            is_list = isinstance(value, list) and value
            result |= styles.spelled(name, value) if is_list else {name: value}
        except InvalidConfig as error:
            raise data_error(error.message, field="query") from None
    return result


class KnownFilters:
    """The names in `filters`, and those that the profile's own request sends."""

    def __init__(self, side: Config, request: Config) -> None:
        path, query = request.template("path").shape, request.template("query").shape
        parts = path.parts if isinstance(path, StringTemplate) else (path,)
        text = "".join(part for part in parts if isinstance(part, str))
        own = [*map(unquote, re.findall(r"[?&]([^=&]+)=", text))]
        own += query if isinstance(query, dict) else ()
        self._names = {*side.texts("filters"), *own}
        # A name may contain brackets, so only `*` is a wildcard.
        self._patterns = [name.replace("[", "[[]") for name in self._names]
        self._has_find = side.has("find")

    def check_literal(self, query: Template) -> None:
        """Raise `InvalidConfig` if a step's `query` is written with an unknown name."""
        names = query.shape if isinstance(query.shape, dict) else {}
        # The members of a map extend its name, as in `page[size]`, and `check` sees the result.
        plain = [name for name, value in names.items() if not isinstance(value, dict)]
        if problem := self._problem(plain):
            raise InvalidConfig(problem)

    def check(self, names: Iterable[str]) -> None:
        """Raise `StepError` if one of the names that a request would send is unknown."""
        if problem := self._problem(names):
            raise data_error(problem, field="query")

    def _problem(self, names: Iterable[str]) -> str:
        for name in names:
            if not any(fnmatchcase(name, pattern) for pattern in self._patterns):
                search = (
                    "the `find` step to search by a field" if self._has_find else "a `filter` step"
                )
                return (
                    f"query.{name}: the profile has no such filter, and the application may ignore "
                    f"it and return all records; use {search}, or add the name to `filters` under "
                    f"`overrides` (known: {', '.join(sorted(self._names)) or 'none'})"
                )
        return ""
