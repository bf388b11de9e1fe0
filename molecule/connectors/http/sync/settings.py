"""The settings of a REST side, and the defaults that its requests take from the short form."""

import re
from dataclasses import replace
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.spec import Field
from molecule.connector_base.http.messages import REQUEST_HEAD_FIELDS
from molecule.connector_base.http.paginate import PAGING_FIELDS
from molecule.connector_base.http.responses import body_errors
from molecule.connectors.http.profiles.filters import with_side_filters
from molecule.expression.expression import Expression
from molecule.expression.template import StringTemplate, Template
from molecule.model.errors import InvalidConfig


def _expression(doc: str) -> Field:
    return Field.expression(doc, required=False, of_answer=True)


def _optional(field: Field) -> Field:
    return replace(field, required=False, default=None)


_BY: Final = Field.choice(
    "How the list is paged, as in `http.paginate`, or `none` if one response has all records.",
    (*PAGING_FIELDS["by"].choices, "none"),
)
_PAGING: Final = {
    **PAGING_FIELDS,
    "by": _optional(_BY),
}
_SHARED: Final = {
    "headers": REQUEST_HEAD_FIELDS["headers"],
    **{name: body_errors.FIELDS[name] for name in ("error_if", "retry_if", "error_reason")},
}
_REQUEST: Final = {
    "path": _optional(REQUEST_HEAD_FIELDS["path"]),
    "method": _optional(Field.choice("HTTP method.", ("GET", "POST", "PUT", "PATCH", "DELETE"))),
    "query": REQUEST_HEAD_FIELDS["query"],
    "body": Field.template("Request body, encoded as in `http.request`.", required=False),
    **_SHARED,
}
_LIST: Final = {**_REQUEST, **_PAGING}
_MISSING_IF: Final = _expression("Condition on `status` and `body` that means no such record.")
_RECORD: Final = {
    **_REQUEST,
    "result": _expression("Expression on the response for the record, or a new record's ID."),
    "batch": _optional(Field.integer("Most records in one request.", minimum=1, maximum=1_000)),
}
_WRITE: Final = {
    **_RECORD,
    "atomic": Field.boolean("Whether a refused batch writes none of its records."),
    "item_error": _expression("Expression on each result of a batch for why it was refused."),
}
_OVERWRITE: Final = {
    **_WRITE,
    "stale_if": _expression("Condition on `status` and `body` that means an outdated version."),
}
_CHANGES: Final = {
    **_LIST,
    "token": _expression("Expression on a page for the next `since`, if that is not a time."),
    "removed": _expression("Expression on a page for the IDs of deleted records."),
}
_SEARCH_FIELDS: Final = Field.texts(
    "Fields by which the request can search. A sync that matches by none of them does not use it.",
    required=False,
)
_IS_PARTIAL: Final = Field.boolean(
    "Whether the search can miss a listed record, so that a sync also looks in the list."
)
_SEND: Final = Field.choice(
    "Whether to send the `changes` or the whole `record`, which is the default for PUT.",
    ("changes", "record"),
    required=False,
)
_DESCRIBE: Final = {
    **_REQUEST,
    "type": Field.template("The application's name for the record type.", required=False),
    "result": _expression("Expression on the response for the map of names to fields."),
    "types": Field.any("The declaration of a field for each `type` that the application names."),
    "untracked_if": _expression("Condition on a field whose changes `changes` does not list."),
    "lines": _expression("Expression on a field for the record type of its lines, if it has any."),
    "new_line": Field.template("The form in which a write adds a line.", required=False),
    "changed_line": Field.template("The form in which a write changes a line.", required=False),
}

SETTINGS: Final = {
    "list": Field.group("Path or request that lists all records.", _LIST, required=True),
    "item": Field.template("Path of one record, such as `/orders/${id}`.", required=False),
    **_PAGING,
    "by": _BY,
    "fail_on_repeats": Field.boolean(
        "Whether a list is incomplete if its pages repeat a record, as its order is not unique."
    ),
    "wrap": Field.text("Field that encloses a single record in a body.", required=False),
    "id": Field.text("Field that holds a record's ID. Dots separate nested fields.", default="id"),
    "params": Field.template("Values that the requests read as `${params.NAME}`.", default={}),
    "list_styles": Field.text_map(
        "How each query parameter takes a computed list. Without this, the parameter is repeated."
    ).added_in("0.9.0"),
    "changes": Field.group("Path or request that lists the changes after `${since}`.", _CHANGES),
    "find": Field.group(
        "Path or request that lists the records whose match field is `${value}`.",
        {**_LIST, "missing_if": _MISSING_IF, "fields": _SEARCH_FIELDS, "partial": _IS_PARTIAL},
    ),
    "get": Field.group(
        "Path or request that reads a record. Defaults to GET `item`.",
        {**_RECORD, "missing_if": _MISSING_IF},
    ),
    "create": Field.group("Path or request that adds a record. Defaults to POST `list`.", _WRITE),
    "update": Field.group(
        "Path or request that changes a record. Defaults to PATCH `item`.",
        {**_OVERWRITE, "send": _SEND},
    ),
    "field_update": Field.group(
        "Request that changes the `fields` which `update` cannot change.",
        {**_REQUEST, "fields": Field.texts("Top-level fields that this request changes.")},
    ).added_in("0.9.0"),
    "delete": Field.group(
        "Path or request that deletes a record. Defaults to DELETE `item`.", _OVERWRITE
    ),
    "describe": Field.group(
        "Request for the names and types of the fields of `${type}`.", _DESCRIBE
    ).added_in("0.9.0"),
    "fields_in": Field.text(
        "Entry of `params` that lists the fields to read. A sync adds those that it maps.",
        required=False,
    ).added_in("0.9.0"),
    "untracked": Field.texts(
        "Fields whose changes `changes` does not list. A sync that reads one lists all records.",
        required=False,
    ).added_in("0.9.0"),
    "changed": Field.text(
        "Field with a record's change time, for a server that sends no `Date`.", required=False
    ),
    "overlap": Field.duration("How far `since` lies before the previous poll.", default="1m"),
    "version": Field.text("Field with a record's version, which updates return.", required=False),
    "etag": Field.boolean("Send a record's strong `ETag` back in `If-Match`.", default=True),
    "locked_by": Field.any(
        "Values with which a record's other fields cannot be written, such as `{active: false}`."
    ),
    "settle": Field.duration("How late a write without a response can appear.", default="30s"),
    "read_lag": Field.duration("How late a read can show an accepted write.").added_in("0.9.0"),
    **_SHARED,
}
_SEARCHED: Final = re.compile(r"\$\{.*\b(?:value|match)\b", re.DOTALL)
_OF_ONE_STYLE: Final = ("next", "more", "parameter", "parameter_after", "first")
_WRITE_METHODS: Final = {"create": "POST", "update": "PATCH", "delete": "DELETE"}
_PRESENTATION: Final = re.compile(
    r"[$_]?(?:limit|top|size|per_?page|page_?size|max_?results|sort\w*|order(?:_?by)?)=.*",
    re.IGNORECASE,
)
# With a record's ID, `include` selects that record.
_PROJECTIONS: Final = re.compile(
    r"[$_]?(?:fields|select|include(?!=\$\{ids?\})|expand|embed)\b[^&]*"
)


def request_config(side: Config, name: str) -> Config:
    """Return one request's settings with their defaults. Raises `InvalidConfig`."""
    own: Config = side.anything(name) or Config({})
    values: dict[str, Any] = dict.fromkeys((*_OVERWRITE, "missing_if")) | body_errors.DEFAULTS
    for part in SETTINGS[name].parts or ():
        is_other_paging = own.has("by") and part in _OF_ONE_STYLE
        holder = own if own.has(part) or is_other_paging else side
        values[part] = holder.anything(part) if holder.has(part) else None
    values["query"] = values["query"] or Template({}, "query", fixed=True)
    shared, headers = side.template("headers").shape, values["headers"].shape
    if not (isinstance(shared, dict) and isinstance(headers, dict)):
        raise InvalidConfig("headers: must be a map of names to values")
    values["headers"] = Template(shared | headers, "headers", fixed=False)
    values["path"] = values["path"] or _default_path(side, name)
    read_method = "POST" if own.has("body") else "GET"
    values["method"] = values["method"] or _WRITE_METHODS.get(name, read_method)
    is_list = name in ("list", "changes", "find")
    return with_side_filters(Config(values), side) if is_list else Config(values)


def _default_path(side: Config, name: str) -> Template:
    listing: Config = side.anything("list") or Config({"method": None})
    if name in ("get", "update", "delete"):
        if side.has("item"):
            return side.template("item")
        raise InvalidConfig("path: is missing; set it, or set `item`, such as /orders/${id}")
    is_query = listing.has("body") or listing.optional_text("method") == "POST"
    if not listing.has("path") or (is_query and not side.has(name)):
        raise InvalidConfig("path: is missing, and cannot be derived from `list`")
    path = listing.template("path")
    return _without_query(path) if name == "create" else path


def _without_query(path: Template) -> Template:
    parts = path.shape.parts if isinstance(path.shape, StringTemplate) else (str(path.shape),)
    for index, part in enumerate(parts):
        if isinstance(part, str) and "?" in part:
            shape = StringTemplate((*parts[:index], part.partition("?")[0]), path.field)
            return replace(path, shape=shape, fixed=False)
    return path


def address_of(request: Config) -> str:
    """Return the source text of a request, without the parts that only select fields."""
    templates = (request.optional_template(name) for name in ("path", "query", "body"))
    parts = re.split(r"[?&]", "&".join(_source(one.shape) for one in templates if one))
    return "&".join(one for one in parts if one and not _PROJECTIONS.fullmatch(one))


def filters_of(request: Config) -> set[str]:
    """Return the fixed parts of a query or body that may decide which records are listed."""
    parts = address_of(request).split("&")[1:]
    return {one for one in parts if not (_SEARCHED.search(one) or _PRESENTATION.fullmatch(one))}


def words_read(shape: Any) -> set[str]:
    """Return the names that the expressions of a template may read."""
    if isinstance(shape, Expression):
        return set(re.findall(r"(?<![$\w])\w+", shape.source))
    parts = shape.parts if isinstance(shape, StringTemplate) else shape
    parts = list(parts.values()) if isinstance(parts, dict) else parts
    return set().union(*map(words_read, parts)) if isinstance(parts, list | tuple) else set()


def with_params(side: Config, address: str) -> str:
    """Return a request's address with the `params` that it reads, which select the records."""
    params = side.template("params").shape
    if not isinstance(params, dict):
        raise InvalidConfig("params: must be a map of names to values")
    read = {
        name: one
        for name, one in params.items()
        if re.search(rf"params\.{re.escape(name)}\b", address)
    }
    return f"{address} {_source(read)}" if read else address


def _source(shape: Any) -> str:
    match shape:
        case Expression():
            return f"${{{shape.source.strip()}}}"
        case StringTemplate():
            return "".join(map(_source, shape.parts))
        case dict():
            return "&".join(f"{name}={_source(shape[name])}" for name in sorted(shape))
        case list():
            is_field_list = all(isinstance(one, str) for one in shape)
            return "" if is_field_list else "&".join(map(_source, shape))
    return str(shape)
