"""The `http.request` operation, which sends one request per document.

The method, path, headers and body are fixed before sending, so that a retry is identical.
"""

from typing import Any, Final

import orjson

from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.connectors.http.connector import SAFE_METHODS, Http
from molecule.connectors.http.messages import (
    REQUEST_HEAD_FIELDS,
    RequestHead,
    parse_body,
    parse_body_async,
    status_error,
)
from molecule.expression.expression import data_error
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import InvalidConfig, StepError

_METHODS: Final = ("GET", "HEAD", "OPTIONS", "PUT", "DELETE", "POST", "PATCH")
_GONE: Final = (404, 410)
_EFFECTS: Final = {"PUT": Effect.IDEMPOTENT, "DELETE": Effect.IDEMPOTENT}


@operation(
    "http.request",
    Spec(
        summary="Send an HTTP request for each document.",
        fields={
            "method": Field.choice("HTTP method.", _METHODS, default="GET"),
            **REQUEST_HEAD_FIELDS,
            "body": Field.template(
                "Request body to send as JSON instead of the document.", required=False
            ),
            "follow_redirects": Field.boolean("Follow HTTP redirects."),
        },
        effect=None,
        connection=True,
        reads_outside=True,
        errors=(
            "transient.definite: connection failure, 429, or a 503 if the request is a "
            "read, the response has `Retry-After` or `treat_503_as_definite` is set. "
            "transient.unknown: timeout or reset after sending, 408, other 5xx except "
            "501 and 505, or, for a write, a status from 301 to 303 or any failure after "
            "such a redirect. permanent: all other statuses. limit: response too large."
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
class HttpRequest:
    """Sends one HTTP request.

    Inside `verify`, the output is `{status, headers, body}` and no status is an error.
    """

    def __init__(self, config: Config) -> None:
        self._method = config.text("method")
        self._head = RequestHead(config)
        self._body = config.optional_template("body")
        self._redirects = config.boolean("follow_redirects")
        self._in_verify = config.in_verify
        self.effect = (
            Effect.PURE if self._method in SAFE_METHODS else _EFFECTS.get(self._method, Effect.ONCE)
        )
        self.default_output = "replace" if self._method in SAFE_METHODS else "keep"
        if self._method in SAFE_METHODS and self._body is not None:
            raise InvalidConfig(f"body: not allowed with {self._method}")

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the method, path, query, headers and body."""
        path = self._head.path(document, context.names)
        headers = self._head.headers(document, context.names)
        content = None
        if self._method not in SAFE_METHODS and not (
            self._method == "DELETE" and self._body is None
        ):
            body = self._body.value(document, context.names) if self._body else document.value
            content, media_type = _encode_body(body)
            headers = {"Content-Type": media_type, **headers}
        return Request(
            f"{self._method} {path}",
            {
                "method": self._method,
                "path": path,
                "headers": headers,
                "content": content,
                "redirects": self._redirects,
            },
        )

    async def perform(self, client: Http, request: Request, call: CallContext) -> Reply:
        """Return the response body, or the whole response inside `verify`."""
        status, headers, content = await client.send(request.body, call)
        detail = f"{request.target} -> {status}"
        if self._in_verify:
            body = parse_body(content or b"", headers, strict=False)
            return Reply(({"status": status, "headers": headers, "body": body},), detail)
        if status in _GONE and self._method == "DELETE" and call.may_repeat:
            # An earlier attempt may have deleted the resource. Without one, a 404 could also come
            # from a proxy that has just started and has no routes yet.
            return Reply((None,), f"{detail}: already deleted")
        if status not in range(200, 300):
            treat_503_as_definite = client.treat_503_as_definite
            raise status_error(
                request,
                status,
                headers,
                content or b"",
                treat_503_as_definite=treat_503_as_definite,
            )
        is_read = self._method in SAFE_METHODS
        if content is None and is_read:
            raise StepError(
                f"the response is larger than {client.response_bytes_max} bytes "
                "(response_bytes_max)",
                error_class=ErrorClass.LIMIT,
                error_code="response_bytes_max",
            )
        if is_read:
            return Reply((await parse_body_async(content or b"", headers),), detail)
        # The write has taken effect, so neither a malformed response nor a timeout during parsing
        # may fail the step.
        return Reply((parse_body(content or b"", headers, strict=False),), detail)


def _encode_body(value: Any) -> tuple[bytes, str]:
    if isinstance(value, bytes):
        return value, "application/octet-stream"
    try:
        # Sort keys as a checkpoint does, because targets compare the bodies of requests with the
        # same idempotency key.
        return orjson.dumps(value, option=orjson.OPT_SORT_KEYS), "application/json"
    except orjson.JSONEncodeError as error:
        raise data_error(f"body: cannot be sent as JSON: {error}", field="body") from None
