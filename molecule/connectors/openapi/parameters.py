"""Write the inputs of an operation into its path, query string and headers."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import quote, unquote

from molecule.component.config import Config
from molecule.component.imported_api import ApiOperation
from molecule.component.writes import Writes
from molecule.connector_base.http.messages import RequestHead, sanitize_path, with_query
from molecule.connector_base.http.parameters import query_pairs, without_nulls
from molecule.connectors.http import declared_writes
from molecule.expression.expression import data_error
from molecule.expression.names import Names
from molecule.expression.template import Template, format_scalar
from molecule.formats.http.form_fields import flatten
from molecule.model.codec import lossless_json
from molecule.model.document import Document
from molecule.model.errors import InvalidConfig

PLACEHOLDER: Final = re.compile(r"\{([^{}]+)\}")
DELIMITERS: Final = {
    **dict.fromkeys(("form", "label", "matrix", "deepObject", "json"), ","),
    "spaceDelimited": "%20",
    "pipeDelimited": "%7C",
    "tabDelimited": "%09",
}
"""The separator of list items in each supported style. `form` includes OpenAPI's `simple`."""


@dataclass(frozen=True, slots=True)
class _Parameter:
    """An input that a step sets, and how it is sent."""

    template: Template
    name: str
    location: str
    style: str
    explode: bool
    required: bool

    def value(self, document: Document, names: Names) -> Any:
        value = self.template.value(document, names)
        if value is None and self.required:
            raise self.error("is required, but its value is null")
        if self.style == "json" and value is not None:
            return lossless_json.dumps_outgoing(value).decode()
        # Leaving out an item of a path would address another resource.
        return value if self.location == "path" else without_nulls(value)

    def segment(self, value: Any) -> str:
        """Return the text that replaces the placeholder in the path."""
        prefix = {"label": ".", "matrix": f";{self.name}="}.get(self.style, "")
        text = self.joined(value, prefix if prefix and self.explode else ",")
        if not unquote(text).strip():
            # The path of one item would become that of the whole collection.
            raise self.error("must not be empty")
        return prefix + text

    def pairs(self, value: Any) -> Iterator[str]:
        """Yield the `name=value` parts of a query string."""
        if self.style == "deepObject":
            is_list = isinstance(value, list) and not self.name.endswith("]")
            pairs: Any = flatten(f"{self.name}[]" if is_list else self.name, value)
        elif self.explode and isinstance(value, dict):
            pairs = value.items()
        elif self.explode and isinstance(value, list):
            pairs = ((self.name, item) for item in value)
        else:
            if value not in ([], {}):
                yield f"{self._encoded(self.name)}={self.joined(value, DELIMITERS[self.style])}"
            return
        for name, item in pairs:
            if item is not None:
                yield f"{self._encoded(name)}={self._encoded(item)}"

    def joined(self, value: Any, delimiter: str) -> str:
        if isinstance(value, dict):
            between = "=" if self.explode else delimiter
            return delimiter.join(between.join(map(self._encoded, pair)) for pair in value.items())
        if isinstance(value, list):
            return delimiter.join(map(self._encoded, value))
        return self._encoded(value)

    def _encoded(self, value: Any) -> str:
        if not isinstance(value, str | int | float):
            raise self.error("must be a string, number or boolean, or a flat list or map of them")
        text = format_scalar(value)
        return text if self.location == "header" else quote(text, safe="")

    def error(self, problem: str) -> Exception:
        return data_error(f"{self.template.field}: {problem}", field=self.template.field)


class OperationHead(RequestHead):
    """Renders the head of a request from an operation's inputs. A null input is left out."""

    def __init__(self, operation: ApiOperation, config: Config, head: Config) -> None:
        super().__init__(head)
        binding = operation.binding
        self._pieces = PLACEHOLDER.split(binding["path"])
        self._fixed = {
            header: str(binding[key])
            for key, header in (("accept", "Accept"), ("content_type", "Content-Type"))
            if key in binding
        }
        parameters = [
            _parameter(name, one.binding, template, required=one.required)
            for name, one in operation.inputs.items()
            if one.binding and (template := config.optional_template(name)) is not None
        ]
        self._in_path = {one.name: one for one in parameters if one.location == "path"}
        self._in_query = [one for one in parameters if one.location == "query"]
        self._in_headers = [one for one in parameters if one.location in ("header", "cookie")]
        self._has_extra_query = self._query.shape != {}
        self._has_extra_headers = self._headers.shape != {}
        if missing := set(self._pieces[1::2]) - self._in_path.keys():
            raise InvalidConfig(f"the operation has no input for {{{min(missing)}}} in its path")

    def writes(self, method: str) -> Writes:
        """Return the declaration of a request with this head."""
        sources = tuple(one.template for one in self._in_path.values() if not one.template.fixed)
        ends_with_key = bool(sources) and self._pieces[-1] in ("", "/", ".json")
        ends_with_key = ends_with_key and not self._in_path[self._pieces[-2]].template.fixed
        named = dict.fromkeys(one.name for one in self._in_headers)
        is_plain = all(map(declared_writes.are_neutral, (self._headers.shape, named)))
        return declared_writes.of_path(method, sources, is_item=ends_with_key and is_plain)

    def path(self, document: Document, names: Names) -> str:
        """Return the percent-encoded path, including the query string."""
        pieces = self._pieces.copy()
        for index in range(1, len(pieces), 2):
            parameter = self._in_path[pieces[index]]
            pieces[index] = parameter.segment(parameter.value(document, names))
        path = sanitize_path("".join(pieces))
        pairs = [
            pair
            for parameter in self._in_query
            if (value := parameter.value(document, names)) is not None
            for pair in parameter.pairs(value)
        ]
        if pairs:
            path += ("&" if "?" in path else "?") + "&".join(pairs)
        if self._has_extra_query:
            return with_query(path, query_pairs(self._query, document, names))
        return path

    def headers(self, document: Document, names: Names) -> dict[str, str]:
        """Return the headers. The step's `headers` replace those of the operation."""
        headers = self._fixed.copy()
        cookies = []
        for parameter in self._in_headers:
            if (value := parameter.value(document, names)) in (None, [], {}):
                continue
            text = parameter.joined(value, ",")
            if not text.isprintable():
                raise parameter.error("must not contain line breaks or control characters")
            if parameter.location == "cookie":
                if ";" in text:
                    raise parameter.error("must not contain `;`, which would add a cookie")
                cookies.append(f"{parameter.name}={text}")
            else:
                headers[parameter.name] = text
        if cookies:
            headers["Cookie"] = "; ".join(cookies)
        if not self._has_extra_headers:
            return headers
        extra = super().headers(document, names)
        replaced = {name.lower() for name in extra}
        return {name: one for name, one in headers.items() if name.lower() not in replaced} | extra


def _parameter(
    name: str, binding: Mapping[str, Any], template: Template, *, required: bool
) -> _Parameter:
    location, style = binding["in"], binding.get("style", "form")
    if style not in DELIMITERS:
        raise InvalidConfig(f"{name}: the connector file has the unknown style {style}")
    explode = binding.get("explode", location == "query" and style == "form")
    return _Parameter(template, str(binding.get("name", name)), location, style, explode, required)
