"""A base class for connectors to one vendor's JSON API."""

import asyncio
import secrets
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from dataclasses import dataclass, replace
from email.utils import parsedate_to_datetime
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, ClassVar, Final
from urllib.parse import urlsplit

from molecule.component.contract import CallContext, Request
from molecule.component.spec import ConnectorSpec, Example, Field, FieldKind
from molecule.connector_base.http.connector import SPEC, Http, read_at_most
from molecule.connector_base.http.responses.error_responses import (
    ERROR_BYTES_MAX,
    client_status_error,
)
from molecule.connector_base.http.responses.response_bodies import parse_body_async
from molecule.connector_base.support.target_errors import refused
from molecule.connector_base.support.unreachable import unreachable
from molecule.expression.expression import data_error
from molecule.model.codec import lossless_json
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming.ids import EffectKey
from molecule.model.settings import outbound_list
from molecule.support.call_timeouts import with_progress

if TYPE_CHECKING:
    from molecule.connector_base.http.connector import HttpResponse

JSON: Final = "application/json"
_CALL_TIMEOUT_S: Final = 120


@dataclass(frozen=True, slots=True)
class Response:
    """A successful response. Header names are in lower case."""

    headers: Mapping[str, str]
    content: bytes
    status: int = 200
    is_too_large: bool = False
    """True if `content` is empty because it exceeded the connection's `response_bytes_max`."""

    async def json(self, expected: type[Any] | tuple[type[Any], ...] = dict) -> Any:
        """Return the parsed body. If it is not of the `expected` type, the outcome is unknown."""
        try:
            body = await parse_body_async(self.content, self.headers, "json")
        except StepError:
            body = None
        if not isinstance(body, expected):
            raise unexpected_response()
        return body


class JsonApi(Http):
    """Sends requests to paths below `base_url`, and raises `StepError` unless they succeed.

    The client handles authentication, TLS, proxies, fencing and the outbound allow list. It follows
    no redirects.
    """

    test_path: ClassVar[str] = ""
    """The path that a connection test reads. It should need the credential, and return JSON."""
    uses_only_http: ClassVar[bool] = True
    """Set this to False if the connector also opens sockets or files itself. An outbound allow list
    must then name the connector, because its settings do not show all its destinations.
    """

    @staticmethod
    def spec(
        summary: str,
        *,
        example: Example,
        base_url: str = "",
        token_url: str = "",
        fields: Mapping[str, Field] | None = None,
        **options: Any,
    ) -> ConnectorSpec:
        """Return a spec with the fields of an `http` connection, and with `fields`.

        `base_url` and `token_url` are defaults. `options` are attributes of `ConnectorSpec`, whose
        `addresses`, `libraries`, `cautions` and `network` add to those of `http`.
        """
        declared = {**SPEC.fields, **(fields or {})}
        for name, default in (("base_url", base_url), ("token_url", token_url)):
            if default:
                declared[name] = replace(declared[name], default=default, required=False)
        own = ConnectorSpec(summary, declared, example, **options)
        secret = (name for name, field in declared.items() if field.kind is FieldKind.CREDENTIAL)
        checks = [check for check in (SPEC.cautions, own.cautions) if check]
        if own.network and "base_url" not in own.network.urls:
            own = replace(own, network=replace(own.network, urls=("base_url", *own.network.urls)))
        return replace(
            own,
            addresses=tuple(dict.fromkeys((*SPEC.addresses, *own.addresses, *secret))),
            libraries=(*SPEC.libraries, *own.libraries),
            extra=own.extra,
            cautions=lambda settings: tuple(text for check in checks for text in check(settings)),
        )

    async def test(self) -> str:
        """Read `test_path`. Without one, check only that `base_url` responds."""
        if not self.test_path:
            return await super().test()
        request = Request(f"GET {self.test_path}", {"method": "GET", "path": self.test_path})
        try:
            response = await self.fetch(request, standalone_call())
        except StepError as error:
            if error.facts.get("status") == HTTPStatus.UNAUTHORIZED:
                message = f"{error.message}; check the connection's `auth` and `credential`"
                raise refused(message, "credential") from None
            if "status" in error.facts or error.error_code in ("proxy", outbound_list.ERROR_CODE):
                raise
            raise unreachable(error, urlsplit(self.base_url).netloc) from None
        await response.json((dict, list))
        return f"read {self.base_url}{self.test_path}"

    async def request(
        self,
        method: str,
        path: str,
        call: CallContext,
        body: Any = None,
        headers: Mapping[str, str] | None = None,
    ) -> Response:
        """Send `body` as JSON, or unchanged if it is bytes. `path` must be percent-encoded."""
        content = (
            body if body is None or isinstance(body, bytes) else lossless_json.dumps_outgoing(body)
        )
        message = {"method": method, "path": path, "headers": headers or {}, "content": content}
        return await self.fetch(Request(f"{method} {path.partition('?')[0]}", message), call)

    async def fetch(
        self, request: Request, call: CallContext, *, needs_body: bool = True
    ) -> Response:
        """Send a request that `api_request` built.

        With `needs_body`, a response that exceeds `response_bytes_max` is a `limit` error.
        """
        status, headers, content = await self.send(_message(request, JSON), call)
        if status not in range(200, 300):
            raise self.response_error(request, status, headers, content)
        if content is None and needs_body:
            raise StepError(
                f"the response is larger than {self.response_bytes_max} bytes; request fewer "
                "records or fields, or raise the connection's response_bytes_max",
                error_class=ErrorClass.LIMIT,
                error_code="response_bytes_max",
            )
        response = Response(headers, content or b"", status, is_too_large=content is None)
        if self.is_refusal(request, response):
            raise self.response_error(
                request, status, self.redact_headers(headers), self.redact_token(response.content)
            )
        return response

    def is_refusal(self, request: Request, response: Response) -> bool:
        """Return whether a response reports an error although it has a success status."""
        del request, response
        return False

    async def stream[Received](
        self,
        request: Request,
        call: CallContext,
        consume: Callable[[AsyncIterator[bytes]], Awaitable[Received]],
    ) -> Received:
        """Send a request, and return what `consume` makes of the response's chunks.

        The response may have any size, and is read only as fast as it is consumed.
        """

        async def receive(response: "HttpResponse", headers: dict[str, str]) -> Received:
            if response.status in range(200, 300):
                return await consume(with_progress(response.content.iter_any(), call))
            content = self.redact_token(await read_at_most(response, ERROR_BYTES_MAX + 1))
            raise self.response_error(
                request, response.status, self.redact_headers(headers), content
            )

        return await self.exchange(_message(request, "*/*"), call, receive)

    def response_error(
        self, request: Request, status: int, headers: Mapping[str, str], content: bytes | None
    ) -> StepError:
        """Classify an unsuccessful response as `http.request` does, and pass it to `explain`."""
        error = client_status_error(self, request, status, headers, content)
        details: Any = error.facts["response"]
        return self.explain(error, status, details["body"])

    def explain(self, error: StepError, status: int, body: Any) -> StepError:
        """Return the error to raise for an unsuccessful response, given the generic `error`."""
        del status, body
        return error


def _message(request: Request, accept: str) -> dict[str, Any]:
    """Return the argument of `Http.send`, with defaults for what the request leaves out."""
    if request.body["path"][:1] not in ("", "/", "?"):
        # Appended to `base_url`, such a path could name another host.
        raise data_error(f"{request.target[:80]}: the path must start with /", field="path")
    content, own = request.body.get("content"), request.body.get("headers", {})
    defaults = {"Accept": accept} | ({} if content is None else {"Content-Type": JSON})
    own_names = {name.lower() for name in own}
    headers = {name: value for name, value in defaults.items() if name.lower() not in own_names}
    return {**request.body, "headers": {**headers, **own}, "content": content, "redirects": False}


def standalone_call() -> CallContext:
    """Return the context of a read that belongs to no execution."""
    deadline = asyncio.get_running_loop().time() + _CALL_TIMEOUT_S
    # A gateway may repeat its response to an `Idempotency-Key` that it has seen.
    return CallContext(EffectKey(secrets.token_hex(16)), _CALL_TIMEOUT_S, deadline, lambda: None)


def reclassified(
    error: StepError, message: str, code: str, error_class: ErrorClass, *, retry_after_ms: int = 0
) -> StepError:
    """Return an error that keeps the response of `error`, and its `Retry-After` if it has one."""
    facts = dict(error.facts)
    facts["retry_after_ms"] = facts.get("retry_after_ms") or retry_after_ms
    return StepError(message, error_class=error_class, error_code=code, **facts)


def unexpected_response() -> StepError:
    """Return the error for a successful response that the API does not document."""
    return StepError(
        "the response is not what this API returns; check the connection's base_url",
        error_class=ErrorClass.TRANSIENT_UNKNOWN,
        error_code="unreadable_response",
    )


def server_time_ms(headers: Mapping[str, str]) -> int | None:
    """Return the time of a response by the server's clock, or None if it has no `Date` header."""
    try:
        return int(parsedate_to_datetime(headers.get("date", "")).timestamp() * 1000)
    except ValueError:
        return None
