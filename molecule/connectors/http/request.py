"""The `http.request` operation, which sends one request per document.

The method, path, headers and body are fixed before sending, so that a retry is identical.
"""

import asyncio
from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from typing import Any, Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.data_flow import DataFlow, Extent, Records
from molecule.component.mappings.empty_fields import for_update
from molecule.component.purposes import Purpose
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.connector_base.http.connector import SAFE_METHODS, Http
from molecule.connector_base.http.lists import first_pages
from molecule.connector_base.http.lists.completeness import incomplete_list
from molecule.connector_base.http.messages import REQUEST_HEAD_FIELDS, RequestHead
from molecule.connector_base.http.responses import body_errors, item_results
from molecule.connector_base.http.responses.common_errors import Forms
from molecule.connector_base.http.responses.error_responses import client_status_error
from molecule.connector_base.http.responses.response_bodies import (
    FORMATS,
    conform_body,
    parse_body,
    parse_body_async,
)
from molecule.connectors.http import declared_writes
from molecule.connectors.http.responses import throttled_items
from molecule.formats.fixed_scale import scaled_type
from molecule.formats.http import body_encoding
from molecule.formats.http.body_encoding import body_value
from molecule.formats.http.content_types import ContentType
from molecule.formats.schema_field import schema_of
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.types.field_types import NO_TYPES, nest
from molecule.model.types.shapes import UNKNOWN

_METHODS: Final = ("GET", "HEAD", "OPTIONS", "PUT", "DELETE", "POST", "PATCH")
_MULTI_STATUS: Final = 207
_GONE: Final = (404, 410)
_EFFECTS: Final = {"PUT": Effect.IDEMPOTENT, "DELETE": Effect.IDEMPOTENT}


@operation(
    "http.request",
    Spec(
        title="HTTP request",
        main_fields=("method", "path", "body", "query", "headers"),
        category="http",
        search_terms=("api", "get", "post", "put", "call", "send", "webhook"),
        summary="Send an HTTP request for each document.",
        fields={
            "method": Field.choice("HTTP method.", _METHODS, default="GET"),
            **REQUEST_HEAD_FIELDS,
            "encode_path": Field.boolean(
                "If false, the values in `path` keep `/`, `?`, `&` and `%`, so they must be "
                "trusted, and an empty `path` is `base_url` itself.",
                default=True,
            ),
            "body": Field.template(
                "Request body to send instead of the document. It is encoded as the `Content-Type` "
                "header says: JSON (the default), form, multipart, XML, CSV or text.",
                required=False,
            ),
            **body_encoding.FIELDS,
            "schema": Field.schema(
                "Schema of the response to a GET, and of the request body for other methods. See "
                "[formats](formats.md#schemas)."
            ),
            "response": Field.choice(
                "Result of the step: the response's `body`, or `full` for "
                "`{status, headers, body}`.",
                ("body", "full"),
                default="body",
            ),
            "set_cookie": Field.choice(
                "With `response: full`: whether the `Set-Cookie` headers are `joined` by commas, "
                "which their dates also contain, or are a `list`.",
                ("joined", "list"),
                default="joined",
            ),
            "response_format": Field.choice(
                "How to read the response body. `auto` follows its `Content-Type`.",
                FORMATS,
                default="auto",
            ),
            "accept_status": Field.any(
                "Statuses other than 2xx that are results and not errors, such as `[404, 409]`, "
                "or `any`."
            ),
            "follow_redirects": Field.boolean("Follow HTTP redirects."),
            **body_errors.FIELDS,
            "atomic": body_errors.ATOMIC,
            **item_results.FIELDS,
        },
        effect=None,
        connection=True,
        reads_outside=True,
        errors=(
            "transient.definite: connection failure, 429, 403 with `Retry-After`, "
            "or a 503 if the request is a "
            "read, the response has `Retry-After` or `treat_503_as_definite` is set. "
            "transient.unknown: timeout or reset after sending, 408, other 5xx except "
            "501 and 505, or, for a write, a status from 301 to 303 or any failure after "
            "such a redirect. permanent: all other statuses, or an error in the body. "
            "limit: response too large. data: `item_refused`, for one item of a bulk request."
        ),
        across_failover=(
            "Reads are resent, as are PUT and DELETE with the same body and "
            "`Idempotency-Key` header. POST and PATCH are resent only if the step's "
            "`verify` check shows that they had no effect. A 404 or 410 to a DELETE "
            "counts as success if an earlier attempt may have deleted the resource."
        ),
        example=Example(
            config="""
                type: http.request
                connection: desk
                method: POST
                path: /late/${flight}
            """,
            given=({"flight": "UA 15"},),
            gives=(
                (
                    "POST /late/UA%2015",
                    {
                        "method": "POST",
                        "path": "/late/UA%2015",
                        "headers": {"Content-Type": "application/json"},
                        "content": b'{"flight":"UA 15"}',
                        "redirects": False,
                    },
                ),
            ),
        ),
    ),
)
class HttpRequest(CoreCapabilities, standard=True):
    """Sends one HTTP request.

    Inside `verify`, the output is `{status, headers, body}` and no status is an error.
    """

    purpose = Purpose.REQUEST
    path_settings: tuple[str, ...] | None = ("path",)
    transfers = True
    _needs_last_page = False

    def __init__(self, config: Config) -> None:
        self._method = config.text("method")
        self._head = RequestHead(config, encodes_path=config.boolean("encode_path"))
        self._body = config.optional_template("body")
        self._templates = [config.optional_template(name) for name in ("path", "query", "body")]
        self._schema = schema_of(config)
        self.fails_alone = self._schema is not None
        self._encoder = body_encoding.BodyEncoder(
            config.anything("layout"), self._schema, is_update=self._method in ("PATCH", "PUT")
        )
        self._is_full = config.text("response") == "full"
        self._lists_cookies = config.has("set_cookie") and config.text("set_cookie") == "list"
        self._format = config.text("response_format")
        self._accepted = _read_statuses(config.anything("accept_status"))
        self._redirects = config.boolean("follow_redirects")
        self._in_verify = config.in_verify
        # A refusal of concurrent requests, such as a 429, must not become a document's result.
        self.reads_independently = self._accepted.issubset(_GONE) and not self._in_verify
        if self._schema is not None:
            is_get = self._method == "GET"
            gives_body = not (self._is_full or self._accepted or self._in_verify)
            self.output_shape = self._schema.shape if is_get and gives_body else UNKNOWN
            has_body = self._body is not None or self._method not in (*SAFE_METHODS, "DELETE")
            self.input_shape = self._schema.shape.innermost if has_body else UNKNOWN
        sends_document = self._body is None and self._method not in (*SAFE_METHODS, "DELETE")
        self.data_flow = DataFlow(Extent.WHOLE, Records.KEEPS, reads_document=sends_document)
        takes_any_response = config.anything("accept_status") == "any"
        self._errors = body_errors.BodyCheck.read(
            config, may_detect=not takes_any_response, in_verify=self._in_verify
        )
        self.effect = (
            Effect.PURE if self._method in SAFE_METHODS else _EFFECTS.get(self._method, Effect.ONCE)
        )
        self.reapplies_writes = self._method in ("PUT", "DELETE")
        self.writes = declared_writes.of_request(
            self._method, config.optional_template("path"), config.optional_template("headers")
        )
        self.default_output = "replace" if self._method in SAFE_METHODS else "keep"
        if self._method in SAFE_METHODS and self._body is not None:
            raise InvalidConfig(f"body: not allowed with {self._method}")
        self._items = None
        if any(name in config and config.has(name) for name in item_results.FIELDS):
            self._items = item_results.ItemResults(config)
            if self._method in SAFE_METHODS or self._is_full or self._in_verify:
                raise InvalidConfig(
                    "item_results: applies only to a write, such as `method: POST`, without "
                    "`response: full`"
                )
            self.reports_items = True
            # Later steps must not take the refused items for delivered.
            self.default_output = "replace"
            self.data_flow = DataFlow(Extent.WHOLE, Records.KEEPS, reads_document=True)
            self.writes = declared_writes.of_path(self._method, (), is_item=False)

    def require_last_page(self) -> None:
        """Fail if the response's list continues, unless the process requests each page itself."""
        shapes = (one.shape for one in self._templates if one is not None)
        self._needs_last_page = not any(map(first_pages.computes_position, shapes))

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the method, path, query, headers and body."""
        # Expressions cannot read stored content, so they see its name and size.
        visible = document.summarized()
        path = self._head.path(visible, context.names)
        headers = self._head.headers(visible, context.names)
        content = None
        if self._method not in SAFE_METHODS and not (
            self._method == "DELETE" and self._body is None
        ):
            source = visible if self._body else document
            if self._method in ("PATCH", "PUT"):
                source = for_update(source, self._body, context.names)
            body = body_value(self._body, source, context.names, headers)
            declared = scaled_type(self._body, source, context.names)
            content, headers = self._encoder.encode(body, headers, document, declared)
        batch = {"batch": self._items.prepare(visible, context)} if self._items else {}
        return Request(
            f"{self._method} {path}",
            {
                "method": self._method,
                "path": path,
                "headers": headers,
                "content": content,
                "redirects": self._redirects,
                **batch,
            },
        )

    async def perform(self, client: Http, request: Request, call: CallContext) -> Reply:
        """Return the body or the whole response, as `response` says."""
        request = self._head.with_connection_type(request, client)
        if self._items is not None:
            send = partial(self._send_bulk, self._items, client)
            return await throttled_items.settle(self._items, send, request, call)
        sent = {**request.body, "lists_cookies": True} if self._lists_cookies else request.body
        status, headers, content = await client.send(sent, call)
        detail = f"{request.target} -> {status}"
        is_success = status in range(200, 300)
        if not (is_success or self._in_verify or status in self._accepted):
            if status in _GONE and self._method == "DELETE" and call.may_repeat:
                # An earlier attempt may have deleted the resource. Without one, a 404 could also
                # come from a proxy that has just started and has no routes yet.
                return Reply((self._result(status, headers, None),), f"{detail}: already deleted")
            raise client_status_error(client, request, status, headers, content)
        is_read = self._method in SAFE_METHODS and not self._in_verify
        if content is None or (not is_success and len(content) > client.response_bytes_max):
            too_large = _too_large(client)
            if is_read:
                raise StepError(
                    too_large, error_class=ErrorClass.LIMIT, error_code="response_bytes_max"
                )
            if is_success and self._errors.is_declared:
                raise body_errors.unchecked_error(request, status, too_large)
            content, detail = b"", f"{detail}: {too_large}"
        format_ = self._format_of(headers)
        if is_read and is_success:
            body = await parse_body_async(content, headers, format_)
        else:
            # A write has taken effect, so neither a malformed response nor a timeout during parsing
            # may fail the step.
            body = parse_body(content, headers, strict=False, format_=format_)
        if is_success:
            forms = self._forms(status, call)
            await self._errors.check(client, request, (status, headers, content), body, forms)
        if is_success and self._needs_last_page:
            self._check_last_page(body, headers, request.target)
        types = NO_TYPES
        if self._schema is not None and is_read and is_success:
            body, types = await asyncio.to_thread(conform_body, body, headers, self._schema)
            types = {"body": nest(types)} if self._is_full else types
        result = self._result(status, headers, body)
        if not is_success:
            return Reply((result,), detail, may_quote_secrets=True)
        reply = Reply((result,), detail, types=types)
        if (
            status == _MULTI_STATUS
            and self.effect is not Effect.PURE
            and not (status in self._accepted or self._errors.is_declared or self._in_verify)
        ):
            advice = "set `item_results`, or `accept_status: [207]` if the process checks them"
            return item_results.unconfirmed(reply, request, advice)
        return reply

    async def _send_bulk(
        self, items: item_results.ItemResults, client: Http, request: Request, call: CallContext
    ) -> item_results.BulkReply:
        status, headers, content = await client.send(request.body, call)
        is_success = status in range(200, 300)
        if not (is_success or status in self._accepted):
            raise client_status_error(client, request, status, headers, content)
        if content is None or len(content) > client.response_bytes_max:
            raise body_errors.unchecked_error(request, status, _too_large(client))
        body = parse_body(content, headers, strict=False, format_="json")
        reply, problem, detail = None, "", f"{request.target} -> {status}"
        try:
            reply = await asyncio.to_thread(
                items.reply, request.body["batch"], body, detail, client.redact_token
            )
        except StepError as error:
            problem = error.message
        has_refusals = reply is not None and bool(reply.failed_records)
        if not is_success and reply is not None and not has_refusals:
            raise client_status_error(client, request, status, headers, content)
        if self._errors.is_declared or not has_refusals:
            # The results that `item_error_if` has accepted outweigh a summary of them.
            is_judged = reply is not None and (has_refusals or items.lists_all)
            forms = Forms.NONE if is_judged else Forms.FLAGS
            await self._errors.check(client, request, (status, headers, content), body, forms)
        if reply is None:
            raise body_errors.unchecked_error(request, status, problem)
        return replace(reply, may_quote_secrets=not is_success)

    def _check_last_page(self, body: Any, headers: Mapping[str, str], target: str) -> None:
        if sign := first_pages.sign_of_more(body, headers, target):
            raise incomplete_list(
                f"the response is only one page ({sign}); read the list with `http.paginate`, "
                "and set `more: false` there if one page is enough"
            )

    def _forms(self, status: int, call: CallContext) -> Forms:
        if status == _MULTI_STATUS and status in self._accepted:
            return Forms.NONE
        return Forms.OF_READ if call.is_pure or self.effect is Effect.PURE else Forms.OF_WRITE

    def _format_of(self, headers: Mapping[str, str]) -> str:
        """Return the response format. In a full response, XML is text that expressions can read."""
        if self._format != "auto" or not self._is_full:
            return self._format
        return "text" if ContentType.parse(headers.get("content-type", "")).is_xml else "auto"

    def _result(self, status: int, headers: Mapping[str, Any], body: Any) -> Any:
        if self._lists_cookies and "set-cookie" in headers:
            headers = {**headers, "set-cookie": headers["set-cookie"].split("\n")}
        if self._is_full or self._in_verify:
            return {"status": status, "headers": headers, "body": body}
        return body


def _too_large(client: Http) -> str:
    return f"the response is larger than {client.response_bytes_max} bytes (response_bytes_max)"


def _read_statuses(listed: Any) -> frozenset[int]:
    if listed == "any":
        return frozenset(range(200, 600))
    statuses = listed if isinstance(listed, list) else [] if listed is None else [listed]
    if not all(isinstance(status, int) and status in range(200, 600) for status in statuses):
        raise InvalidConfig("accept_status: must list HTTP statuses, such as [404, 409]")
    return frozenset(statuses)
