"""Fetch the lists of a profile with the code of `http.paginate`."""

import datetime as dt
import hashlib
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final, cast
from urllib.parse import unquote

from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.conversions.declared_values import DeclaredValues
from molecule.component.data_flow import Extent
from molecule.component.imported_api import ApiOperation, Declared, FieldUse
from molecule.component.sync.sides import SyncSide
from molecule.connector_base.http import empty_filters, incremental
from molecule.connector_base.http.lists.completeness import Progress
from molecule.connector_base.http.lists.record_progress import RecordProgress
from molecule.connector_base.http.messages import HttpSender, RequestHead, with_query
from molecule.connector_base.http.paginate import PAGING_FIELDS
from molecule.connector_base.http.profile_records import (
    CHANGES,
    RecordFields,
    StepInputs,
    counted,
    cursor_settings,
    selected_fields,
)
from molecule.connector_base.http.responses import body_errors
from molecule.connector_base.http.responses.response_bodies import parse_body
from molecule.connector_base.http.untracked_fields import UntrackedFields
from molecule.connector_base.support.cursor_values import NUMBER, TIME
from molecule.connectors.http.paginate import HttpPaginate
from molecule.connectors.http.profiles import sql_columns
from molecule.connectors.http.profiles.filters import StepQuery, with_list_styles
from molecule.connectors.http.profiles.requests import operation_request, step_config
from molecule.connectors.http.profiles.step_call import StepCall
from molecule.connectors.http.sync.description import Description, Fields
from molecule.connectors.http.sync.records import value_at, with_values
from molecule.connectors.http.sync.settings import request_config
from molecule.expression.expression import Expression, data_error, format_value
from molecule.expression.names import Names
from molecule.formats.http.body_encoding import rendered_body
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.naming.ids import DocumentId
from molecule.support import sql_tokens

_ALIKE: Final = (*PAGING_FIELDS, "method", "error_if", "retry_if")
_SECONDS_MAX: Final = 10**10
"""A larger change time has a finer unit than Unix seconds."""


class ProfileList(HttpPaginate, standard=True):
    """Fetches all pages of `list`, `changes` or `find`, or of a paged operation."""

    path_settings = None

    def __init__(self, operation: ApiOperation, declared: Declared, config: Config) -> None:
        if operation.effect is not Effect.PURE:
            raise InvalidConfig("by: needs `effect: pure`, because pages are retried")
        action, side = operation.binding.get("action", ""), declared.settings
        cursor = config.optional_text("cursor") if action == "list" else None
        since = config.optional_template("since") if action == "list" else None
        changes = _timed_changes(side) if action == "list" else None
        self._since = None if cursor else since
        if not action:
            request = operation_request(operation, declared, config)
        elif self._since is None:
            request = request_config(side, action)
        elif (request := changes) is None:  # type: ignore[assignment]
            raise InvalidConfig("since: the application cannot list changes by time; set `cursor`")
        # An operation may have inputs with the names of these settings.
        options = cursor_settings(config) if action == "list" else dict.fromkeys(CHANGES)
        options["pages_max"] = config.integer("pages_max")
        spelled = with_list_styles(request, side)
        super().__init__(step_config(HttpPaginate, spelled, in_verify=False, **options))
        if self.cursor is not None:
            self.cursor.look_back_by_default(side.duration_ms("overlap"))
        self._id_field = side.optional_text("id")
        self._key = (self._id_field,) if self._id_field else ()
        self._fails_on_repeats = side.boolean("fail_on_repeats")
        if self._fails_on_repeats and not self._id_field:
            raise InvalidConfig("fail_on_repeats: needs `id`, the field that identifies an item")
        self._paging.expect_all_records()
        self._inputs, self._fields = StepInputs(operation, config, declared), RecordFields(declared)
        self._query = (
            None
            if "query" in operation.inputs
            else StepQuery(config.template("query"), side, request, self._inputs.filters)
        )
        self._statement = None if action else side.optional_text("columns_from")
        if self._statement and self._statement not in operation.inputs:
            raise InvalidConfig("columns_from: must name the input that holds the SQL query")
        self._side, self._description = side, Description.of(side)
        self._is_search = action == "find"
        self._in_verify = config.in_verify
        search = operation.inputs.get("match")
        self._search_fields = search.binding.get("fields") if search else None
        value = operation.inputs.get("value") if action == "find" else None
        self._value_fields = value.binding.get("fields") if value else None
        match = config.optional_template("match") if search else None
        names = match.shape if match and isinstance(match.shape, dict) else ()
        if problem := _unsearchable(names, self._search_fields):
            raise InvalidConfig(problem)
        self._missing_if = (
            body_errors.body_expression(request, "missing_if") if action == "find" else None
        )
        self._changes = changes if cursor and changes and _pages_alike(request, changes) else None
        self._is_cursor_utc = bool(cursor) and cursor == side.optional_text("changed")
        if self._since is not None:
            self.data_flow = replace(self.data_flow, extent=Extent.CHANGES)
        self._declared = declared
        self._untracked: UntrackedFields | None = None
        self.may_miss_changes = bool(
            (self._since or cursor) and (self._description or side.anything("untracked"))
        )

    def follow_fields(self, use: FieldUse) -> None:
        """Compare all records if an untracked field is used. Raises `InvalidConfig` for `since`."""
        self._untracked = UntrackedFields(self._declared, use, has_cursor=self.cursor is not None)
        name = self._side.optional_text("fields_in") or ""
        given = self._inputs.templates.get(name)
        selected = given.shape if given else self._declared.defaults.get(name)
        is_known = given is None or given.fixed
        if is_known and (problem := self._untracked.problem(selected or None)):
            raise InvalidConfig(problem)

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request for the first page."""
        names, inputs = context.names, self._inputs.of(document, context.names)
        match = self._fields.searched(inputs.get("match"))
        if "match" in inputs:
            inputs |= _searched(match, self._search_fields)
            name = self._side.optional_text("fields_in") if self._is_search else None
            if name and isinstance(listed := inputs["params"].get(name), list) and listed:
                # The searched fields are compared with those of the records that are found.
                inputs["params"][name] = [*dict.fromkeys([*listed, *inputs["match"]])]
        elif self._is_search:
            empty_filters.check_searched("value", inputs["value"])
            if self._value_fields:
                inputs["value"] = self._fields.searched_value(inputs["value"], self._value_fields)
        if self._since is not None:
            value = self._since.value(document, names)
            if (instant := _instant(value, assumes_utc=True)) is None:
                problem = f"must be a time such as 2026-03-01T10:00:00Z, got {format_value(value)}"
                raise data_error(f"since: {problem}", field="since")
            inputs |= _since_inputs(instant)
        query = self._query.pairs(document, names) if self._query else []
        page = super().prepare(Document(document.id, inputs), context).body
        if match and (searched := self._fields.searched_strings(match)):
            page["searched"] = searched
        if query:
            page["path"] = _with_replaced(page["path"], query)
        if selected := selected_fields([*inputs["params"].items(), *query]):
            page["selected"] = selected
        if self._statement:
            page["columns"] = list(
                sql_tokens.selected_names(str(inputs[self._statement]), "oracle")
            )
        if self.cursor is not None:
            # Each filter has its own cursor.
            page["load"]["request_digest"] = _with_digest(page["load"]["request_digest"], query)
        if self.cursor is not None or self._description:
            page |= {"inputs": inputs, "query": [list(pair) for pair in query]}
        return Request(f"{page['method']} {page['path']}", page)

    async def perform(self, client: HttpSender, request: Request, call: CallContext) -> Reply:
        """Return the records of one page."""
        if self._missing_if is not None and "pages" not in request.body:
            client = cast("HttpSender", _MissingCheck(client, self._missing_if))
        try:
            request = await self._with_typed_match(client, request, call)
            request = await self._with_untracked(client, request, call)
            reply = await super().perform(client, request, call)
            selected = request.body.get("selected")
            names = (*(selected or ()), *(reply.values[0] if reply.values else ()))
            described = await self._described(client, request, call, names)
            reply = self._fields.with_described(described).read_all(reply, request, selected)
        except _NothingFoundError:
            reply = Reply((), f"{request.target}: nothing found")
        if "columns" in request.body:
            rows = sql_columns.with_nulls(reply.values, request.body["columns"])
            reply = replace(reply, values=rows)
        if searched := request.body.get("searched"):
            # A server may ignore a filter, and `verify` would take any record as the written one.
            reply = replace(reply, values=tuple(x for x in reply.values if self._has(x, searched)))
        return counted(reply) if self._in_verify else reply

    async def _described(
        self, client: HttpSender, request: Request, call: CallContext, names: Collection[str]
    ) -> Fields:
        if self._description is None:
            return {}
        description = self._description.with_inputs(request.body["inputs"])
        return await description.only(self._as_side(client, request, call), names)

    def _as_side(self, client: HttpSender, request: Request, call: CallContext) -> SyncSide:
        return StepCall(self._side, Names(now_ms=request.body["now_ms"]), client, call).as_side

    async def _with_typed_match(
        self, client: HttpSender, request: Request, call: CallContext
    ) -> Request:
        """Search for values in the types that the application describes."""
        page = request.body
        if "pages" in page or not (match := page.get("inputs", {}).get("match")):
            return request
        typed = DeclaredValues(await self._described(client, request, call, match)).written(match)
        if typed is match:
            return request
        page = {**page, "inputs": page["inputs"] | _searched(typed, None)}
        find = with_list_styles(request_config(self._side, "find"), self._side)
        return Request(request.target, self._rendered(find, page, page["inputs"]))

    async def _with_untracked(
        self, client: HttpSender, request: Request, call: CallContext
    ) -> Request:
        """Let a cursor compare all records if it would miss the changes of a field."""
        page, untracked = request.body, self._untracked
        if untracked is None or "pages" in page:
            return request
        selected, described = page.get("selected"), set[str]()
        if self._description is not None:
            described = await self._description.with_inputs(page["inputs"]).untracked(
                self._as_side(client, request, call), selected or untracked.use.names
            )
        if problem := untracked.problem(selected, described):
            raise StepError(problem, error_class=ErrorClass.PERMANENT, error_code="invalid")
        if not (names := untracked.among(selected, described)):
            return request
        return Request(request.target, {**page, "load": page["load"] | {"untracked": names[0]}})

    def _has(self, record: Any, searched: Mapping[str, str]) -> bool:
        return all(
            self._fields.is_same_string(name, str(value_at(record, name) or ""), text)
            for name, text in searched.items()
        )

    async def _read_page(
        self,
        client: HttpSender,
        request: Request,
        call: CallContext,
        load: incremental.Progress | None = None,
    ) -> Reply:
        """Ask only for the changes if the cursor is a time. Other records are dropped anyway."""
        page = request.body
        if self._changes is not None and load is not None and "pages" not in page:
            instant = _instant(load.bound, assumes_utc=self._is_cursor_utc)
            if instant is None and self._is_cursor_utc:
                instant = _unix_time(load.bound)
            if instant is not None:
                page = self._changes_page(self._changes, page, instant)
                request = Request(f"{page['method']} {page['path']}", page)
        return await super()._read_page(client, request, call, load)

    def _progress(self, state: Mapping[str, Any]) -> Progress:
        if not self._id_field:
            return super()._progress(state)
        # Leaving out a record's newer values would move the cursor past them.
        has_changes = self.cursor is not None or self._since is not None
        own: dict[str, Any] = {
            "id_field": self._id_field,
            "keeps_versions": has_changes,
            "fails_on_repeats": self._fails_on_repeats,
        }
        return RecordProgress.restore({**state, **own})

    def _changes_page(
        self, changes: Config, page: Mapping[str, Any], bound: dt.datetime
    ) -> dict[str, Any]:
        # The second before includes ties, even if the application reads `since` as "after".
        inputs = page["inputs"] | _since_inputs(bound - dt.timedelta(seconds=1))
        return self._rendered(changes, page, inputs)

    def _rendered(
        self, request: Config, page: Mapping[str, Any], inputs: Mapping[str, Any]
    ) -> dict[str, Any]:
        """Return a first page that is rendered from another request, or from other inputs."""
        document, names = Document(DocumentId("0"), inputs), Names(now_ms=page["now_ms"])
        head = RequestHead(request)
        path = _with_replaced(head.path(document, names), [(k, v) for k, v in page["query"]])
        result = {**page, "path": path, "headers": head.headers(document, names)}
        if "value" in page:
            body = request.optional_template("body")
            result["value"] = (
                rendered_body(body, document, names, result["headers"]) if body else {}
            )
        return self._paging.with_first_position(result)


class _NothingFoundError(Exception):
    """The response to a search meets `missing_if`."""


class _MissingCheck:
    """A client that raises `_NothingFoundError` instead of returning such a response."""

    def __init__(self, client: HttpSender, missing_if: Expression) -> None:
        self._client, self._missing_if = client, missing_if

    def __getattr__(self, name: str) -> Any:
        return getattr(self._client, name)

    async def send(self, body: Mapping[str, Any], call: CallContext) -> Any:
        status, headers, content = await self._client.send(body, call)
        parsed = parse_body(content or b"", headers, strict=False, format_="json")
        if body_errors.evaluate(self._missing_if, {"status": status, "body": parsed}):
            raise _NothingFoundError
        return status, headers, content


def _timed_changes(side: Config) -> Config | None:
    """Return the `changes` request, unless its `since` is a token."""
    changes = request_config(side, "changes") if side.has("changes") else None
    return None if changes is None or changes.has("token") else with_list_styles(changes, side)


def _pages_alike(first: Config, second: Config) -> bool:
    def source(value: Any) -> Any:
        return value.source if isinstance(value, Expression) else value

    return all(source(first.anything(name)) == source(second.anything(name)) for name in _ALIKE)


def _searched(match: Any, fields: Sequence[str] | None) -> dict[str, Any]:
    empty_filters.check_match(match)
    if problem := _unsearchable(match, fields):
        raise data_error(problem, field="match")
    return {"match": with_values({}, match), "value": next(iter(match.values()))}


def _unsearchable(names: Iterable[str], fields: Sequence[str] | None) -> str:
    """Return why a search cannot use these fields, or "" if it can."""
    if not fields or not (others := set(names).difference(fields)):
        return ""
    return (
        f"match: the application cannot search by {min(others)}, only by {', '.join(fields)}; "
        "for other fields, use the `list` step and a `filter` step"
    )


def _instant(value: Any, *, assumes_utc: bool) -> dt.datetime | None:
    if not (isinstance(value, str) and TIME.fullmatch(value)):
        return None
    try:
        instant = dt.datetime.fromisoformat(value)
    except ValueError:
        return None
    if instant.tzinfo is None:
        return instant.replace(tzinfo=dt.UTC) if assumes_utc else None
    return instant.astimezone(dt.UTC)


def _unix_time(value: str | None) -> dt.datetime | None:
    if not (value and NUMBER.fullmatch(value) and 1 <= float(value) < _SECONDS_MAX):
        return None
    return dt.datetime.fromtimestamp(float(value), dt.UTC)


def _since_inputs(instant: dt.datetime) -> dict[str, Any]:
    return {"since": f"{instant:%Y-%m-%dT%H:%M:%SZ}", "since_ms": int(instant.timestamp()) * 1000}


def _with_replaced(path: str, query: list[tuple[str, str]]) -> str:
    """Add query parameters. Servers disagree on a repeated name, so the profile's own gives way."""
    plain, _, text = path.partition("?")
    names = {one for name, _ in query for one in (name, name.removesuffix("[]"))}
    kept = [one for one in text.split("&") if one and unquote(one.partition("=")[0]) not in names]
    return with_query(f"{plain}?{'&'.join(kept)}" if kept else plain, query)


def _with_digest(digest: str, query: list[tuple[str, str]]) -> str:
    return hashlib.sha256(f"{digest}{query}".encode()).hexdigest()
