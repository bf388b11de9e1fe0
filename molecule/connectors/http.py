"""The `http` connector: a pooled client for an HTTP service.

Each worker has one session per connection. The fencing check runs immediately before the first byte
is written, and the client records that moment. Any earlier error is therefore definite: the request
was not sent.
"""

import asyncio
import ssl
import time
from collections.abc import Awaitable, Callable, Mapping
from contextvars import ContextVar
from dataclasses import dataclass
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, Final, TypeVar
from urllib.parse import urlsplit

from molecule.component.config import Config
from molecule.component.contract import CallContext
from molecule.component.registry import connector
from molecule.component.spec import ConnectorSpec, Example, Field
from molecule.connectors import http_addresses
from molecule.connectors.any_names import as_latin
from molecule.connectors.http_auth import OAUTH2, auth_headers, read_auth, signature_of, signed, tls
from molecule.connectors.http_headers import check_all, check_headers
from molecule.connectors.http_tokens import Tokens
from molecule.connectors.target_errors import missing_library
from molecule.connectors.unreachable import unreachable
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.ids import EffectKey

if TYPE_CHECKING:
    from aiohttp import ClientResponse, ClientSession

_KEEP_ALIVE_S: Final = 4
"""Many servers close idle connections after 5 s. A write sent just then would be in doubt."""
_CONNECTIONS_MAX: Final = 1_000
_BODY_MAX: Final = 64 * 1024 * 1024
SAFE: Final = frozenset({"GET", "HEAD", "OPTIONS"})
_TEST_S: Final = 10
_NOT_READY: Final = (502, 503, 504)


@dataclass(slots=True)
class _Sending:
    """Tracks one request: its fencing check and whether any bytes may have been sent."""

    before_send: Callable[[], None]
    reads: bool
    """Whether the method is safe, so that the request may be resent."""
    origin: Any
    secret: str
    """The name of the credential header, which must not be sent to another origin."""
    sent: tuple[str, Any] | None = None
    """The method and URL last sent. A redirect changes them."""


class _TokenRefused(Exception):
    """The server responded with 401 to an access token that may have expired."""


_Received = TypeVar("_Received")
_SENDING: ContextVar[_Sending] = ContextVar("molecule_http_sending")


@connector(
    "http",
    ConnectorSpec(
        summary="An HTTP service.",
        fields={
            "base_url": Field.text(
                "Base URL of all request paths: `https://host[:port][/prefix]`."
            ),
            "pool": Field.integer(
                "Maximum concurrent requests per worker.",
                default=20,
                minimum=1,
                maximum=_CONNECTIONS_MAX,
            ),
            "headers": Field.text_map("Headers sent with every request. Do not put secrets here."),
            "auth": Field.any(
                "Authentication, by `type`: `bearer`, `basic` (`user`), `api_key` "
                "(`header`), `hmac` (`signature`, `timestamp` and more, as in "
                "`http.listen`) or `oauth2.client_credentials` (`client`, `scope`, "
                "`audience`, `as`). `as` sends the client credentials in the `header` "
                "(default) or the `form`."
            ),
            "credential": Field.credential("Token, password, key or client secret used by `auth`."),
            "token_url": Field.text("URL of the OAuth2 token endpoint.", required=False),
            "certificate": Field.credential(
                "Client certificate and private key for mutual TLS, in one PEM string."
            ),
            "ca": Field.text(
                "Path of a PEM file with CAs to trust in addition to the system's.", required=False
            ),
            "ca_file": Field.text("Former name of `ca`.", required=False),
            "tls": Field.choice(
                "`verify` rejects `http://` URLs; `off` accepts sending credentials "
                "unencrypted. `https://` is always verified.",
                ("verify", "off"),
                required=False,
            ),
            "refuses_by_503": Field.boolean(
                "Treat every 503, even from a proxy, as proof that the request had no "
                "effect. Otherwise a write that gets a 503 without `Retry-After` is in "
                "doubt."
            ),
            "response_bytes_max": Field.integer(
                "Maximum size of a response body.",
                default=8 * 1024 * 1024,
                minimum=1,
                maximum=_BODY_MAX,
            ),
        },
        libraries=("aiohttp",),
        addresses=("base_url", "credential", "token_url", "certificate", "ca", "ca_file"),
        cautions=http_addresses.cautions,
        example=Example(config='{base_url: "https://desk.example.com/v1", pool: 10}'),
    ),
)
class Http:
    """The client of an `http` connection."""

    def __init__(self, settings: Config, credential: Callable[[str], str]) -> None:
        http_addresses.check(settings)
        self.base_url = settings.text("base_url").rstrip("/")
        self._token_url = settings.optional_text("token_url")
        self.response_bytes_max = settings.integer("response_bytes_max")
        self.refuses_by_503 = settings.boolean("refuses_by_503")
        self._pool = settings.integer("pool")
        self._ca_file = settings.optional_text("ca") or settings.optional_text("ca_file")
        self._headers = dict(settings.text_map("headers"))
        check_headers(self._headers)
        self._reference = settings.optional_text("credential")
        self._auth = read_auth(
            settings.anything("auth"),
            has_credential=self._reference is not None,
            has_token_url=self._token_url is not None,
        )
        self._certificate = settings.optional_text("certificate")
        self._tokens: Tokens | None = None
        self._credential = credential
        self._own_header = ""
        self._sign: Callable[[Mapping[str, Any], str], dict[str, str]] = lambda _, _path: {}
        self._session: ClientSession | None = None

    async def open(self) -> None:
        """Create the session without sending any request."""
        try:
            import aiohttp
        except ImportError:
            raise missing_library("http", "aiohttp") from None

        trust: ssl.SSLContext | bool = True
        if self._ca_file or self._certificate:
            shown = self._credential(self._certificate) if self._certificate else None
            trust = await asyncio.to_thread(tls, self._ca_file, shown)
        if self._auth and self._reference:
            self._identify(self._auth, self._credential(self._reference), trust)
        self._session = aiohttp.ClientSession(
            connector=aiohttp.TCPConnector(
                limit=self._pool, ssl=trust, keepalive_timeout=_KEEP_ALIVE_S
            ),
            cookie_jar=aiohttp.DummyCookieJar(),
            headers=self._headers,
            timeout=aiohttp.ClientTimeout(total=None),
            auto_decompress=True,
            request_class=_fenced_request_class(),
        )

    def _identify(
        self, auth: Mapping[str, str], secret: str, trust: "ssl.SSLContext | bool"
    ) -> None:
        if auth["type"] == OAUTH2 and self._token_url:
            self._tokens = Tokens(self._token_url, auth, secret)
            self._tokens.open(trust)
            self._own_header = "Authorization"
            return
        if auth["type"] == "hmac":
            signature = signature_of(auth)
            self._sign = lambda body, path: signed(
                signature,
                secret,
                body["content"],
                int(time.time()),
                method=body["method"],
                path=path,
            )
            self._own_header = signature.header
            return
        header = auth_headers(auth, secret)
        self._headers.update(header)
        self._own_header = next(iter(header))

    async def close(self) -> None:
        """Close all pooled connections."""
        if self._tokens is not None:
            await self._tokens.close()
        if self._session is not None:
            await self._session.close()
            self._session = None

    async def test(self) -> str:
        """Send HEAD to the base URL. Any response but 401, 502, 503 or 504 is a success."""
        now = asyncio.get_running_loop().time()
        call = CallContext(EffectKey("test"), _TEST_S, now + _TEST_S, lambda: None)
        asked: dict[str, Any] = {"method": "HEAD", "path": "", "redirects": False}
        asked |= {"content": None, "headers": {}}
        host = urlsplit(self.base_url).netloc
        try:
            status, _, _ = await self.send(asked, call)
        except StepError as error:
            raise unreachable(error, host) from None
        if status == HTTPStatus.UNAUTHORIZED:
            told = "the credential was rejected" if self._own_header else "a credential is required"
            raise StepError(
                f"{host} responded with 401: {told}",
                error_class=ErrorClass.PERMANENT,
                error_code="credential",
            )
        if status in _NOT_READY:
            raise StepError(
                f"{host} responded with {status}: the service is reachable but not ready",
                error_class=ErrorClass.TRANSIENT_DEFINITE,
                error_code="not_ready",
            )
        return f"responded with {status} to HEAD {self.base_url}"

    async def send(
        self, body: Mapping[str, Any], call: CallContext
    ) -> tuple[int, dict[str, str], bytes | None]:
        """Send a request and return the status, lower-case headers and body of the response.

        The body is None if it exceeds `response_bytes_max`. Raises `StepError` if no response
        arrives.
        """

        async def whole(
            response: "ClientResponse", headers: dict[str, str]
        ) -> tuple[int, dict[str, str], bytes | None]:
            return response.status, headers, await self._content(response)

        status, headers, content = await self.exchange(body, call, whole)
        if status >= HTTPStatus.BAD_REQUEST and content:
            content = self.hidden(content)
        return status, headers, content

    def hidden(self, content: bytes) -> bytes:
        """Remove the OAuth2 access token from `content`, so that errors can quote it.

        The general secret redactor does not know these tokens.
        """
        return self._tokens.hidden(content) if self._tokens is not None else content

    async def exchange(
        self,
        body: Mapping[str, Any],
        call: CallContext,
        receive: Callable[["ClientResponse", dict[str, str]], Awaitable[_Received]],
    ) -> _Received:
        """Send a request and return the result of `receive`, which streams the response.

        `receive` gets the headers with lower-case names. Raises `StepError` if the response is
        missing or interrupted.
        """
        if self._tokens is None:
            return await self._exchange(body, call, receive)
        token = await self._token(self._tokens, call)
        try:
            return await self._exchange(body, call, receive, token, may_renew=True)
        except _TokenRefused:
            # A 401 means that the request had no effect, so it is safe to resend.
            self._tokens.refuse(token)
        token = await self._token(self._tokens, call)
        return await self._exchange(body, call, receive, token)

    async def _token(self, tokens: Tokens, call: CallContext) -> str:
        try:
            async with asyncio.timeout_at(call.deadline):
                return await tokens.get()
        except TimeoutError:
            told = "timed out waiting for an access token, before sending"
            raise StepError(
                told, error_class=ErrorClass.TRANSIENT_DEFINITE, error_code="timed_out"
            ) from None

    async def _exchange(
        self,
        body: Mapping[str, Any],
        call: CallContext,
        receive: Callable[["ClientResponse", dict[str, str]], Awaitable[_Received]],
        token: str = "",
        *,
        may_renew: bool = False,
    ) -> _Received:
        import aiohttp
        from yarl import URL

        if self._session is None:
            raise StepError("the connection is not open", error_class=ErrorClass.TRANSIENT_DEFINITE)
        sending = _Sending(
            call.before_send, body["method"] in SAFE, URL(self.base_url).origin(), self._own_header
        )
        _SENDING.set(sending)
        try:
            url = URL(self.base_url + body["path"], encoded=True)
            own = (
                {"Authorization": f"Bearer {token}"} if token else self._sign(body, url.raw_path_qs)
            )
            async with (
                asyncio.timeout(call.timeout_s),
                asyncio.timeout_at(call.deadline),
                self._session.request(
                    body["method"],
                    url,
                    data=body["content"],
                    headers={**_shared(body["headers"], call), **own},
                    allow_redirects=body["redirects"],
                ) as response,
            ):
                if may_renew and response.status == 401 and not response.history:
                    raise _TokenRefused
                headers = {name.lower(): as_latin(told) for name, told in response.headers.items()}
                if "link" in headers:  # Servers often send one header line per link.
                    headers["link"] = as_latin(", ".join(response.headers.getall("Link")))
                if response.method != body["method"] and response.status not in range(200, 300):
                    raise _refused(f"a redirect led to {response.status}", sending)
                return await receive(response, headers)
        except TimeoutError:
            raise _no_answer("timed_out", "timed out", sending) from None
        except (aiohttp.ClientConnectorCertificateError, aiohttp.ClientConnectorSSLError) as error:
            # Must precede the next clause, because certificate errors are also `ValueError`s.
            raise _refused(f"TLS: {error}", sending) from None
        except (aiohttp.InvalidURL, ValueError) as error:
            raise _refused(f"invalid request: {error}", sending, ErrorClass.DATA) from None
        except aiohttp.TooManyRedirects:
            raise _refused("too many redirects", sending) from None
        except (aiohttp.ClientError, OSError) as error:
            told = str(error) or type(error).__name__
            raise _no_answer("connection_failed", told, sending) from None

    async def _content(self, response: "ClientResponse") -> bytes | None:
        content = bytearray()
        async for chunk in response.content.iter_any():
            content += chunk
            if len(content) > self.response_bytes_max:
                response.close()
                return None
        return bytes(content)


def _fenced_request_class() -> type[Any]:
    import aiohttp

    class FencedRequest(aiohttp.ClientRequest):
        """Runs the fencing check after connecting, immediately before the first byte is sent."""

        async def send(self, *args: Any, **kwargs: Any) -> Any:
            sending = _SENDING.get()
            sent, sending_now = sending.sent, (self.method, self.url)
            if sent == sending_now and not sending.reads:
                # aiohttp would resend after a lost connection, but only the engine may retry a
                # write.
                raise aiohttp.ServerDisconnectedError("connection lost")
            if sending.secret and self.url.origin() != sending.origin:
                # On a cross-origin redirect, aiohttp removes only `Authorization`.
                self.headers.popall(sending.secret, None)
            check_all(self.headers, sending.secret)
            sending.before_send()
            sending.sent = sending_now
            return await super().send(*args, **kwargs)

    return FencedRequest


def _refused(
    told: str, sending: _Sending, error_class: ErrorClass = ErrorClass.PERMANENT
) -> StepError:
    """Return the error for a request that could not be sent.

    If a write was already sent and then redirected, its outcome is unknown.
    """
    if sending.sent and not sending.reads:
        return _no_answer("redirected", told, sending)
    return StepError(told, error_class=error_class)


def _no_answer(code: str, told: str, sending: _Sending) -> StepError:
    if sending.sent:
        return StepError(
            f"{told}, after sending", error_class=ErrorClass.TRANSIENT_UNKNOWN, error_code=code
        )
    return StepError(
        f"{told}, before sending", error_class=ErrorClass.TRANSIENT_DEFINITE, error_code=code
    )


def _shared(headers: Mapping[str, str], call: CallContext) -> dict[str, str]:
    """Add the idempotency key, and the trace headers unless the step set its own."""
    is_written = call.trace.keys() & {name.lower() for name in headers}
    trace = {} if is_written else call.trace
    return {**headers, **trace, "Idempotency-Key": call.effect_key}
