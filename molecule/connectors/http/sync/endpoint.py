"""Send one declared request of a REST side, and classify its response."""

import contextlib
import copy
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from http import HTTPStatus
from typing import Any, Final, Self

from molecule.component.config import Config
from molecule.component.contract import CallContext, Request
from molecule.component.sync.sides import SyncRecord, SyncSide
from molecule.connector_base.http import empty_filters
from molecule.connector_base.http.messages import HttpSender, RequestHead
from molecule.connector_base.http.paginate import holds_only_error
from molecule.connector_base.http.responses import body_errors, web_pages
from molecule.connector_base.http.responses.common_errors import Forms
from molecule.connector_base.http.responses.error_responses import (
    BODY_ERROR,
    client_status_error,
    summarize,
)
from molecule.connector_base.http.responses.protocol_errors import Refusal
from molecule.connector_base.http.responses.response_bodies import parse_body, parse_body_async
from molecule.connectors.http.sync.records import as_list, record_of, value_at
from molecule.connectors.http.sync.settings import address_of, request_config
from molecule.expression.names import Names
from molecule.formats.http.body_encoding import BodyEncoder, rendered_body
from molecule.model.document import Document
from molecule.model.effect import Blame, ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.naming.ids import DocumentId, EffectKey
from molecule.model.runtime.failures.failure_causes import FailureCause
from molecule.model.sync.links import RecordId

Message = dict[str, Any]
"""A request as `Http.send` takes it, except that its body is the unencoded `value`."""
GONE: Final = (HTTPStatus.NOT_FOUND, HTTPStatus.GONE)
_USES_ID: Final = re.compile(r"\$\{.*\b(?:ids?|record|writes)\b", re.DOTALL)


@dataclass(frozen=True, slots=True)
class Response:
    """A response that reports success, a missing record or an outdated version."""

    client: HttpSender
    target: str
    status: int
    headers: Mapping[str, str]
    body: Any = None
    is_missing: bool = False
    is_stale: bool = False

    @property
    def etag(self) -> str | None:
        """The strong ETag. A weak one never satisfies `If-Match`."""
        etag = self.headers.get("etag", "")
        return etag if etag.startswith('"') else None

    def unexpected(self, problem: str, *, is_write: bool = False, **facts: Any) -> StepError:
        """Return the error for a response that cannot be used, which leaves a write in doubt."""
        summary = self.client.redact_token(summarize(self.body).encode()).decode()
        return StepError(
            f"{self.target} -> {self.status}, but {problem}: {summary}".removesuffix(": "),
            error_class=ErrorClass.TRANSIENT_UNKNOWN if is_write else ErrorClass.DATA,
            problem=problem,
            error_code="unreadable_response",
            **facts,
        )


class Endpoint:
    """One of a side's requests, such as `get`."""

    is_record_read = True
    """Whether a write follows a read, which has shown that its record exists."""

    def __init__(self, side: Config, name: str) -> None:
        self.name, self.id_field = name, side.text("id")
        self.wrap = side.optional_text("wrap")
        self.inputs: Mapping[str, Any] = {}
        self._params = side.template("params")
        self._is_write = name in ("create", "update", "delete")
        try:
            self._configure(request_config(side, name))
        except InvalidConfig as error:
            raise InvalidConfig(f"{name}.{error.message}") from None

    def _configure(self, config: Config) -> None:
        self.config, self.method = config, config.text("method")
        self.batch: int | None = config.anything("batch")
        self._head = RequestHead(config)
        # The lists in a record are its lines. `write` itself judges a refused batch.
        self._errors = replace(body_errors.BodyCheck.read(config), is_atomic=True)
        self._result, self._missing_if, self._stale_if = (
            body_errors.body_expression(config, one) for one in ("result", "missing_if", "stale_if")
        )
        if self.method == "GET" and (self._is_write or config.has("body")):
            raise InvalidConfig("method: cannot be GET for a write, or with `body`")
        # Some APIs apply a request without an ID to every record.
        if self.name in ("get", "update", "delete") and not _USES_ID.search(address_of(config)):
            needed = "${ids} or ${writes}" if self.batch else "${id}"
            raise InvalidConfig(f"path: names no record; use {needed} in the path, query or body")

    def with_inputs(self, inputs: Mapping[str, Any]) -> Self:
        """Return a copy whose templates can also use these values."""
        endpoint = copy.copy(self)
        endpoint.inputs = inputs
        return endpoint

    def message(self, inputs: Mapping[str, Any], names: Names, body: Any = None) -> Message:
        """Render the request. `body` applies unless one is declared. Raises `StepError`."""
        document = self._document(inputs, names)
        headers = self._head.headers(document, names)
        if template := self.config.optional_template("body"):
            body = rendered_body(template, document, names, headers)
        return {
            "method": self.method,
            "path": self._head.path(document, names),
            "headers": headers,
            "content": None,
            "redirects": False,
            "value": {} if body is None and self.method == "POST" else body,
        }

    def path_for(self, record_id: RecordId, names: Names) -> str:
        """Return the path for a record, or its source text if it needs more than the ID."""
        with contextlib.suppress(StepError):
            return self._head.path(self._document({"id": record_id}, names), names)
        return f"{address_of(self.config).partition('&')[0]} ({record_id})"

    def _document(self, inputs: Mapping[str, Any], names: Names) -> Document:
        values = {**self.inputs, **inputs}
        if self._params.shape and "params" not in values:
            values["params"] = empty_filters.side_parameters(self._params, names)
        return Document(DocumentId("0"), values)

    def result(self, response: Response) -> Any:
        """Return the part of a response that holds the record or records."""
        if self._result is not None:
            return body_errors.evaluate(self._result, response.body)
        wrapped = value_at(response.body, self.wrap) if self.wrap else None
        return wrapped if isinstance(wrapped, dict | list) else response.body

    async def read(
        self, side: SyncSide, ids: Sequence[RecordId]
    ) -> tuple[dict[str, SyncRecord], Response]:
        """Send the `get` request, and return its records by ID. Raises `StepError`."""
        inputs = {"ids": list(ids)} if self.batch else {"id": ids[0]}
        response = await self.send(side, self.message(inputs, side.names))
        if response.is_missing or (result := self.result(response)) == []:
            return {}, response
        has_etag = side.config.boolean("etag") and isinstance(result, dict) and not self.batch
        records = {
            str(record.id): record._replace(version=response.etag if has_etag else None)
            for item in as_list(result)
            if (record := record_of(item, self.id_field))
        }
        if records.keys().isdisjoint(map(str, ids)):
            raise response.unexpected(
                f"it has no record whose `{self.id_field}` is {ids[0]}; check `id`, `wrap` "
                "and `get.result`"
            )
        return records, response

    async def send(self, side: SyncSide, message: Message) -> Response:
        """Send a request within the connection's limits. Raises `StepError`."""
        message = encoded(message)
        # Errors are classified by method, and a POST that only reads is never in doubt.
        classified = message if self._is_write else {**message, "method": "GET"}
        request = Request(f"{self.method} {message['path']}", classified)

        async def perform(client: HttpSender, call: CallContext) -> Response:
            if self.name == "describe":  # An application may repeat its response to a known key.
                call = replace(call, effect_key=EffectKey(f"{call.effect_key}.describe"))
            status, headers, content = await client.send(message, call)
            response = Response(client, request.target, status, headers)
            if content is None:
                problem = "the response is larger than `response_bytes_max`"
                raise response.unexpected(problem, is_write=self._is_write)
            return await self._classify(request, response, content)

        try:
            return await side.send(perform, is_write=self._is_write)
        except StepError as error:
            error.blaming(error.blame or _blame(error))
            raise

    async def _classify(self, request: Request, response: Response, content: bytes) -> Response:
        client, status, headers = response.client, response.status, response.headers
        is_success, raw = status in range(200, 300), (status, headers, content)
        if is_success and web_pages.is_web_page(content):
            problem = "the response is an HTML page, such as a maintenance or sign-in page"
            raise response.unexpected(problem, is_write=self._is_write, cause=FailureCause.WEB_PAGE)
        if is_success and not self._is_write:
            body = await parse_body_async(content, headers, "json")
        else:
            body = parse_body(content.strip(), headers, strict=False, format_="json")
        response, facts = replace(response, body=body), {"status": status, "body": body}
        try:
            is_missing = body_errors.evaluate(self._missing_if, facts)
            is_stale = body_errors.evaluate(self._stale_if, facts)
        except StepError as error:
            if is_success:
                raise body_errors.unchecked_error(request, status, error.message) from None
            is_missing = is_stale = False
        # A JSON API answers with JSON or nothing, whereas proxies send HTML or text.
        if is_missing or (self.name == "get" and status in GONE and not isinstance(body, str)):
            return replace(response, is_missing=True)
        if is_stale:
            return replace(response, is_stale=True)
        if status in (400, 409, 422) and self._has_item_errors(response):
            return response
        if not is_success:
            failure = client_status_error(client, request, *raw)
            failure.message += self._advice(status)
            raise failure
        is_judged = record_of(body, self.id_field) or self.config.has("item_error")
        forms = Forms.FLAGS if self._is_write and not is_judged else Forms.NONE
        await self._errors.check(client, request, raw, body, forms)
        may_be_partial = self._is_write and (self.batch or self.name == "create")
        if not may_be_partial and holds_only_error(body) and not record_of(body, self.id_field):
            refusal = Refusal(BODY_ERROR, summarize(body))
            raise body_errors.refusal_error(client, request, raw, refusal)
        return response

    def _has_item_errors(self, response: Response) -> bool:
        """Return whether the response to a batch says which of its records were refused."""
        item_error = self.config.optional_expression("item_error")
        if item_error is None:
            return False
        with contextlib.suppress(StepError):
            items = as_list(self.result(response))
            return any(body_errors.evaluate(item_error, one) for one in items)
        return False

    def _advice(self, status: int) -> str:
        if self.method == "PATCH" and status == HTTPStatus.NOT_FOUND and not self.is_record_read:
            return "; the record may not exist"
        if self.method == "PATCH" and status in (404, 405, 501):
            return "; if the application has no PATCH, set `update: {method: PUT}`"
        if self.name == "get" and status in GONE:
            return "; if the application itself reports a deletion so, set `get.missing_if`"
        if self.name == "get" and status == HTTPStatus.FORBIDDEN:
            return "; the record may be archived, or hidden from the connection's user"
        return ""


def encoded(message: Message) -> Message:
    """Return a request with the content of its `value`. Raises `StepError`."""
    if message["value"] is None:
        return {**message, "content": None}
    content, headers = BodyEncoder().encode(message["value"], message["headers"])
    return {**message, "content": content, "headers": headers}


def _blame(error: StepError) -> Blame | None:
    status = error.facts.get("status")
    if status == HTTPStatus.UNAUTHORIZED:
        return Blame.CREDENTIAL
    if error.error_class is ErrorClass.TRANSIENT_DEFINITE and error.error_code != BODY_ERROR:
        return Blame.OVERLOAD if status else Blame.TARGET
    return None


def is_outage(error: StepError) -> bool:
    """Return whether the requests for other records would get the same error."""
    return error.blame in (Blame.TARGET, Blame.CREDENTIAL, Blame.OVERLOAD)
