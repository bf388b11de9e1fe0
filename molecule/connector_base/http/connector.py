"""A pooled client for an HTTP service, which every connector that speaks HTTP extends.

Each worker has one session per connection. The fencing check runs immediately before the first byte
is written, and the client records that moment. Any earlier error is therefore definite: the request
was not sent.
"""

import asyncio
import contextlib
import functools
import ssl
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextvars import ContextVar
from dataclasses import dataclass, replace
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, ClassVar, Final
from urllib.parse import urlsplit

from molecule.component.config import Config
from molecule.component.contract import CallContext, ReportSent
from molecule.component.spec import ConnectorSpec, Example, Field
from molecule.connector_base.file.outgoing import Outgoing
from molecule.connector_base.http import foreign_urls, idempotency_keys, simple_requests, url_checks
from molecule.connector_base.http.authentication import challenges, handshakes, windows_logins
from molecule.connector_base.http.authentication.cookie_sessions import (
    Cookies,
    SessionLogin,
    is_session,
)
from molecule.connector_base.http.authentication.settings import (
    auth_headers,
    create_tls_context,
    read_auth,
    read_signature,
    signature_headers,
)
from molecule.connector_base.http.header_checks import check_headers, check_outgoing_headers
from molecule.connector_base.http.messages import with_default_query
from molecule.connector_base.http.oauth2.settings import ENDPOINT_FIELDS, read_oauth2
from molecule.connector_base.http.oauth2.token_cache import TokenCache
from molecule.connector_base.http.responses.failed_logins import FailedLoginHeaders
from molecule.connector_base.http.simple_requests import (
    HEADER_BYTES_MAX,
    HEADERS_MAX,
    SimpleRequests,
    SimpleResponse,
)
from molecule.connector_base.support import client_certificates, proxies
from molecule.connector_base.support.lenient_utf8 import decode_with_latin1_fallback
from molecule.connector_base.support.outbound_guard import guard_of
from molecule.connector_base.support.target_errors import missing_library
from molecule.connector_base.support.unreachable import unreachable
from molecule.expression.expression import Expression
from molecule.model import error_text
from molecule.model.document import Stored
from molecule.model.effect import Blame, ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming.ids import EffectKey
from molecule.model.runtime.failures.failure_causes import FailureCause
from molecule.model.settings import outbound_list
from molecule.support.call_timeouts import TransferProgress, transfer_limit

if TYPE_CHECKING:
    from aiohttp import ClientRequest, ClientResponse, ClientSession
    from aiohttp.connector import Connection
    from yarl import URL

    type HttpResponse = ClientResponse | SimpleResponse

_KEEP_ALIVE_S: Final = 4
"""Many servers close idle connections after 5 s. A write sent just then would be in doubt."""
_CONNECTIONS_MAX: Final = 1_000
_BODY_MAX: Final = 64 * 1024 * 1024
_PIECE_BYTES: Final = 256 * 1024
SAFE_METHODS: Final = simple_requests.SAFE_METHODS
_SINGLE_VALUED: Final = frozenset({"content-type", "date", "etag", "location", "retry-after"})
_TEST_TIMEOUT_S: Final = 10
_HANDSHAKES: Final[Mapping[str, Callable[[Mapping[str, str], str], handshakes.Handshake]]] = {
    "digest": handshakes.Digest,
    "kerberos": windows_logins.Kerberos,
    "ntlm": windows_logins.Ntlm,
}
_NOT_READY: Final = (502, 503, 504)


@dataclass(slots=True)
class _RequestState:
    """Tracks one request: its fencing check and whether any bytes may have been sent."""

    before_send: Callable[[], None]
    report_sent: ReportSent
    is_safe: bool
    """Whether the request may be resent: its method is safe, and its step is not `once`."""
    base_url: str
    credential_header: str
    """The name of the credential header, which must not be sent to another origin."""
    is_foreign: bool = False
    """Whether the request has left the connection's server. A redirect back does not undo that."""
    sent: tuple[str, Any] | None = None
    """The method and URL last sent. A redirect changes them."""
    status: int = 0
    """The status of the response, once its headers have arrived."""
    cookies: Cookies | None = None
    is_redirected: bool = False
    login: handshakes.Attempt | None = None


class _TokenRejected(Exception):
    """The server asked for a new login, token or session, and the request may be sent again."""

    def __init__(self, refusal: handshakes.Refusal | None = None) -> None:
        self.refusal = refusal


_REQUEST_STATE: ContextVar[_RequestState] = ContextVar("molecule_http_sending")

SPEC: Final = ConnectorSpec(
    summary="An HTTP service.",
    fields={
        "base_url": Field.text("Base URL of all request paths: `https://host[:port][/prefix]`."),
        "pool": Field.integer(
            "Maximum concurrent requests per worker.",
            default=20,
            minimum=1,
            maximum=_CONNECTIONS_MAX,
        ),
        "headers": Field.text_map("Headers sent with every request. Do not put secrets here."),
        "auth": Field.any(
            "Authentication method, selected by `type`, with each type's fields in "
            "parentheses: `bearer`, `basic` (`user`), `api_key` (`header`), `hmac` "
            "(`signature`, `timestamp` and more, as in `http.listen`), "
            "[`ntlm`, `kerberos` and `digest`](../connectors/http.md#ntlm-kerberos-and-digest) "
            "(`user`), [`session`](../connectors/http.md#cookie-sessions) (`path`, `user` and "
            "more), or an [OAuth2](../connectors/http.md#oauth2) grant: "
            "`oauth2.client_credentials`, "
            "`oauth2.refresh_token` or `oauth2.jwt_bearer`."
        ),
        "credential": Field.credential(
            "Token, password, key or client secret used by `auth`.", sent="auth"
        ),
        **ENDPOINT_FIELDS,
        "certificate": Field.credential(
            "Client certificate and private key for mutual TLS, in one PEM string or a `.pfx` "
            "file.",
            sent=False,
        ),
        "certificate_password": client_certificates.PASSWORD,
        "ca": Field.text(
            "PEM text or file with CAs to trust in addition to the system's.", required=False
        ),
        "ca_file": Field.text("Former name of `ca`.", required=False),
        "tls": Field.choice(
            "`verify` rejects `http://` URLs. `off` allows a credential to go to another "
            "host over `http://`. The certificate of an `https://` URL "
            "is always verified.",
            ("verify", "off"),
            required=False,
        ),
        **proxies.FIELDS,
        "treat_503_as_definite": Field.boolean(
            "Treat every 503, even from a proxy, as proof that the request had no "
            "effect. If false, a write that gets a 503 without `Retry-After` is in "
            "doubt: it may have taken effect."
        ),
        "keep_cookies": Field.boolean(
            "Send the server's cookies back to it, and keep them out of documents. For a login, "
            "use `auth: {type: session}` instead."
        ),
        "response_bytes_max": Field.integer(
            "Maximum size of a response body in bytes.",
            default=8 * 1024 * 1024,
            minimum=1,
            maximum=_BODY_MAX,
        ),
    },
    libraries=("aiohttp",),
    addresses=(
        "base_url",
        "credential",
        *ENDPOINT_FIELDS,
        "certificate",
        "certificate_password",
        "ca",
        "ca_file",
        *proxies.FIELDS,
    ),
    cautions=lambda settings: url_checks.cautions(settings) + idempotency_keys.cautions(settings),
    example=Example(config='{base_url: "https://desk.example.com/v1", pool: 10}'),
)
"""Connectors that extend `Http` extend this declaration."""


class Http:
    """The client of a connection that has the fields of `SPEC`."""

    sync_side: ClassVar[Any] = None
    takes_permits: ClassVar[bool] = True
    """Each request goes through `CallContext.permits`, so a call may send several."""

    def __init__(self, settings: Config, credential: Callable[[str], str]) -> None:
        url_checks.check(settings)
        self.base_url = settings.text("base_url").rstrip("/")
        self.response_bytes_max = settings.integer("response_bytes_max")
        self.treat_503_as_definite = settings.boolean("treat_503_as_definite")
        self.refused_if: Expression | None = None
        self._pool = settings.integer("pool")
        self._ca_file = settings.optional_text("ca") or settings.optional_text("ca_file")
        self._headers = dict(settings.text_map("headers"))
        check_headers(self._headers)
        self.content_type = {name.lower(): one for name, one in self._headers.items()}.get(
            "content-type", ""
        )
        self._query: Mapping[str, str] = {}
        self._failed_logins: FailedLoginHeaders | None = None
        self._credential_reference = settings.optional_text("credential")
        self._auth = read_auth(
            settings.anything("auth"),
            has_credential=self._credential_reference is not None,
        )
        self.sends_password = self._auth is not None and "user" in self._auth
        self._handshake: handshakes.Handshake | None = None
        auth = settings.anything("auth")
        self._session_login = (
            SessionLogin(auth, self.base_url, self._send_login) if is_session(auth) else None
        )
        self._login_password = ""
        self._cookie_jar: Cookies | None = None
        self._oauth2 = read_oauth2(settings)
        self._tokens: TokenCache | None = None
        self._settings = settings
        self._credential = credential
        self._proxies = proxies.Proxies()
        self._credential_header = ""
        self._sign: Callable[[Mapping[str, Any], str], dict[str, str]] = lambda _, _path: {}
        self._session: ClientSession | None = None
        self._request_class: Any = None
        self._simple: SimpleRequests | None = None

    async def open(self) -> None:
        """Create the session without sending any request."""
        try:
            import aiohttp
        except ImportError:
            raise missing_library("http", "aiohttp") from None

        if self._ca_file:
            anonymous_tls = await asyncio.to_thread(create_tls_context, self._ca_file, None)
        else:
            anonymous_tls = await asyncio.to_thread(_shared_tls_context)
        tls_context = anonymous_tls
        certificate = await client_certificates.read(self._settings, self._credential)
        if certificate is not None:
            tls_context = await asyncio.to_thread(create_tls_context, self._ca_file, certificate)
        self._proxies = proxies.Proxies.configured(self._settings, self._credential)
        if self._oauth2 is not None:
            self._tokens = await TokenCache.open(
                self._oauth2, self._credential, tls_context, self._proxies
            )
            self._credential_header = self._oauth2.header
        elif self._auth and self._credential_reference and self._auth["type"] in _HANDSHAKES:
            self._handshake = await asyncio.to_thread(
                _HANDSHAKES[self._auth["type"]],
                self._auth,
                self._credential(self._credential_reference),
            )
            self._credential_header = "Authorization"
        elif self._auth and self._credential_reference:
            self._configure_auth(self._auth, self._credential(self._credential_reference))
        elif self._session_login and self._credential_reference:
            self._login_password = self._credential(self._credential_reference)
            self._credential_header = "Cookie"
        if self._settings.has("keep_cookies") and self._settings.boolean("keep_cookies"):
            self._cookie_jar = Cookies(self.base_url)
        options = self._proxies.session_options()
        self._request_class = options["request_class"]
        options["request_class"] = _fenced(
            self._request_class,
            anonymous_tls,
            requires_tls=self._settings.optional_text("tls") == "verify",
        )
        self._session = aiohttp.ClientSession(
            connector=self._proxies.connector(
                tls_context,
                handshakes.pool_class(self._handshake, _login_of) if self._handshake else None,
                limit=self._pool,
                keepalive_timeout=_KEEP_ALIVE_S,
            ),
            cookie_jar=aiohttp.DummyCookieJar(),
            headers=self._headers,
            timeout=aiohttp.ClientTimeout(total=None),
            auto_decompress=True,
            requote_redirect_url=False,
            max_line_size=HEADER_BYTES_MAX,
            max_field_size=HEADER_BYTES_MAX,
            max_headers=HEADERS_MAX,
            **options,
        )

    def _configure_auth(self, auth: Mapping[str, str], secret: str) -> None:
        if auth["type"] == "hmac":
            signature = read_signature(auth)
            self._sign = lambda body, path: signature_headers(
                signature,
                secret,
                body["content"],
                int(time.time()),
                method=body["method"],
                path=path,
            )
            self._credential_header = signature.header
            return
        header = auth_headers(auth, secret)
        self._headers.update(header)
        self._credential_header = next(iter(header))

    async def close(self) -> None:
        """Log out, and close all pooled connections."""
        if (session := self._session) is None:
            return
        try:
            if self._session_login is not None:
                await self._session_login.log_out()
        finally:
            await session.close()
            self._session = self._simple = None

    async def test(self) -> str:
        """Send HEAD to the base URL. Any response but 401, 502, 503 or 504 is a success."""
        try:
            return await self._test("HEAD")
        except StepError as error:
            if error.error_code not in ("unreadable_response", "not_ready"):
                raise
        # Some proxies and servers respond to every HEAD with a body, or with a gateway error.
        return await self._test("GET")

    async def _test(self, method: str) -> str:
        now = asyncio.get_running_loop().time()
        call = CallContext(EffectKey("test"), _TEST_TIMEOUT_S, now + _TEST_TIMEOUT_S, lambda: None)
        request: dict[str, Any] = {"method": method, "path": "", "redirects": False}
        request |= {"content": None, "headers": {}}
        host = urlsplit(self.base_url).netloc
        try:
            status, headers, _ = await self.send(request, call)
        except StepError as error:
            if error.error_code in ("proxy", "http_401", outbound_list.ERROR_CODE) or (
                (self._session_login or self._handshake)
                and error.error_code in ("credential", "unreachable")
            ):
                raise
            raise unreachable(error, host) from None
        if status == HTTPStatus.UNAUTHORIZED:
            reason = (
                "the credential was rejected"
                if self._credential_header
                else "a credential is required"
            )
            reason += challenges.describe(headers.get("www-authenticate", ""))
            raise StepError(
                f"{host} responded with 401: {reason}",
                error_class=ErrorClass.PERMANENT,
                error_code="credential",
            )
        if status in _NOT_READY:
            raise StepError(
                f"{host} responded with {status}: the service is reachable but not ready",
                error_class=ErrorClass.TRANSIENT_DEFINITE,
                error_code="not_ready",
            )
        seen = f"responded with {status} to {method} {self.base_url}"
        if status >= HTTPStatus.INTERNAL_SERVER_ERROR:
            seen = f"warning: {seen}, which is a server error"
        if status >= HTTPStatus.BAD_REQUEST:
            seen += (
                "; the server is reachable, but this does not show that it accepts the credential "
                "or your requests; `molecule connection list` shows how real requests end"
            )
        return seen

    async def send(
        self, body: Mapping[str, Any], call: CallContext
    ) -> tuple[int, dict[str, str], bytes | None]:
        """Send a request and return the status, lower-case headers and body of the response.

        A body that exceeds `response_bytes_max` is None if the status is 2xx, and is otherwise cut
        off one byte after that limit. Raises `StepError` if no response arrives.
        """

        async def read_response(
            response: "HttpResponse", headers: dict[str, str]
        ) -> tuple[int, dict[str, str], bytes | None]:
            content = await read_at_most(response, self.response_bytes_max + 1, call)
            is_dropped = len(content) > self.response_bytes_max and response.status in range(
                200, 300
            )
            return response.status, headers, None if is_dropped else content

        status, headers, content = await self.exchange(body, call, read_response)
        if status >= HTTPStatus.BAD_REQUEST and content:
            content = self.redact_token(content)
        if status >= HTTPStatus.BAD_REQUEST:
            headers = self.redact_headers(headers)
        return status, headers, content

    @property
    def needs_sequential_calls(self) -> bool:
        """Whether a response may set a cookie on which the next request depends."""
        return self._cookie_jar is not None

    @property
    def keeps_logins(self) -> bool:
        """Whether an earlier login may let a request succeed after the password has changed."""
        has_session = self._cookie_jar is not None or self._session_login is not None
        return has_session or (self._handshake is not None and self._handshake.is_bound)

    def redact_headers(self, headers: Mapping[str, str]) -> dict[str, str]:
        """Apply `redact_token` to each header."""
        return {name: self.redact_token(value.encode()).decode() for name, value in headers.items()}

    def redact_token(self, content: bytes) -> bytes:
        """Remove the OAuth2 access token and cookies from `content`, so that errors can quote it.

        The general secret redactor does not know these tokens.
        """
        if self._cookie_jar is not None:
            content = self._cookie_jar.redact(content)
        return self._tokens.redact(content) if self._tokens is not None else content

    async def exchange[Received](
        self,
        body: Mapping[str, Any],
        call: CallContext,
        receive: Callable[["HttpResponse", dict[str, str]], Awaitable[Received]],
    ) -> Received:
        """Send a request and return the result of `receive`, which streams the response.

        `receive` gets the headers with lower-case names. Raises `StepError` if the response is
        missing or interrupted. A request with a `foreign_url` goes there, without credentials.
        """
        if "foreign_url" in body:
            _, host, port = foreign_urls.origin(urlsplit(body["foreign_url"]))
            guard_of(self._credential).check_any_url(host or "", port or 0)
        elif self._session_login is not None:
            return await self._exchange_in_session(self._session_login, body, call, receive)
        if self._handshake is not None:
            try:
                return await self._exchange(body, call, receive, may_renew=True)
            except _TokenRejected as rejection:
                refusal = rejection.refusal
            return await self._exchange(body, call, receive, refusal=refusal)
        if self._tokens is None or "foreign_url" in body:
            return await self._exchange(body, call, receive)
        token = await self._access_token(self._tokens, call)
        try:
            return await self._exchange(body, call, receive, token, may_renew=True)
        except _TokenRejected:
            # A 401 means that the request had no effect, so it is safe to resend.
            self._tokens.invalidate(token)
        token = await self._access_token(self._tokens, call)
        return await self._exchange(body, call, receive, token)

    async def _exchange_in_session[Received](
        self,
        login: SessionLogin,
        body: Mapping[str, Any],
        call: CallContext,
        receive: Callable[["HttpResponse", dict[str, str]], Awaitable[Received]],
    ) -> Received:
        self._cookie_jar = await login.session(self._login_password, call)
        with contextlib.suppress(_TokenRejected):
            return await self._exchange(body, call, receive, may_renew=True)
        self._cookie_jar = await login.session(self._login_password, call)
        return await self._exchange(body, call, receive)

    async def _send_login(
        self, body: Mapping[str, Any], call: CallContext, cookies: Cookies
    ) -> tuple[int, str]:
        async def read_head(response: "HttpResponse", headers: dict[str, str]) -> tuple[int, str]:
            return response.status, headers.get("location", "")

        return await self._exchange(body, call, read_head, login_jar=cookies)

    def _check_session(self, response: Any, state: _RequestState, *, may_renew: bool) -> None:
        """Handle a response that asks for a login. The login page is never a request's result."""
        login = self._session_login
        if login is None or state.cookies is None:
            return
        hops = (*response.history, response)
        if not any(
            login.is_expired(hop.status, str(hop.url), hop.headers.get("Location", ""))
            for hop in hops
        ):
            return
        is_redirect = bool(response.history) or response.status < HTTPStatus.BAD_REQUEST
        if may_renew:
            login.invalidate(state.cookies)
            if state.is_safe:
                raise _TokenRejected
        else:
            login.back_off()
        if is_redirect:
            raise _not_sent_error(
                "the server redirected the request and asked for a login; if this continues, check "
                "the connection's `auth` and credential",
                state,
            )

    async def _access_token(self, tokens: TokenCache, call: CallContext) -> str:
        try:
            async with asyncio.timeout_at(call.deadline):
                return await tokens.get()
        except TimeoutError:
            message = "timed out waiting for an access token, before sending"
            raise StepError(
                message, error_class=ErrorClass.TRANSIENT_DEFINITE, error_code="timed_out"
            ) from None

    async def _exchange[Received](
        self,
        body: Mapping[str, Any],
        call: CallContext,
        receive: Callable[["HttpResponse", dict[str, str]], Awaitable[Received]],
        token: str = "",
        *,
        may_renew: bool = False,
        login_jar: Cookies | None = None,
        refusal: handshakes.Refusal | None = None,
    ) -> Received:
        import aiohttp
        import yarl

        if call.permits is not None and "foreign_url" not in body:
            options: Any = {"may_renew": may_renew, "login_jar": login_jar, "refusal": refusal}
            own = replace(call, permits=None)
            return await call.permits.send(
                lambda: self._exchange(body, own, receive, token, **options)
            )
        if self._session is None:
            raise StepError("the connection is not open", error_class=ErrorClass.TRANSIENT_DEFINITE)
        state = _RequestState(
            call.before_send,
            call.report_sent,
            body["method"] in SAFE_METHODS and not call.is_once,
            self.base_url,
            self._credential_header,
            is_foreign="foreign_url" in body,
            cookies=login_jar or self._cookie_jar,
        )
        if self._handshake is not None:
            # A server may run a GET's handler for the probe, which `once` forbids.
            has_effect = call.is_once and body["method"] in SAFE_METHODS
            root = f"{yarl.URL(self.base_url).raw_path.rstrip('/')}/" if has_effect else ""
            # After a write's redirect, a 401 would leave that write in doubt.
            may_resend = may_renew and not call.is_once and (state.is_safe or not body["redirects"])
            state.login = handshakes.Attempt(may_resend, root, refusal)
        if isinstance(body["content"], list) and self._auth and self._auth["type"] == "hmac":
            message = "body: stored content is too large to sign with `auth: {type: hmac}`"
            raise StepError(message, error_class=ErrorClass.DATA)
        data, length = _upload(body["content"], call)
        path = with_default_query(body["path"], self._query) if self._query else body["path"]
        try:
            url = yarl.URL(body.get("foreign_url") or self.base_url + path, encoded=True)
            credential_headers = (
                {self._oauth2.header: self._oauth2.prefix + token}
                if token and self._oauth2
                else self._sign(body, url.raw_path_qs)
            )
            headers = _with_call_headers(body["headers"], call) | length | credential_headers
            async with (
                transfer_limit(call),
                await self._request(
                    self._session, body, url, state, headers=headers, data=data
                ) as response,
            ):
                state.status = response.status
                if self._session_login and login_jar is None and "foreign_url" not in body:
                    self._check_session(response, state, may_renew=may_renew)
                if may_renew and response.status == 401 and _had_no_effect(response, state):
                    self._renew_login(response, state.login)
                if response.method != body["method"] and response.status not in range(200, 300):
                    raise _not_sent_error(f"a redirect led to {response.status}", state)
                received = _visible_headers(response, body, state)
                if self._failed_logins is not None and not state.is_foreign:
                    self._failed_logins.check(body["method"], body["path"], state.status, received)
                return await receive(response, received)
        except StepError as error:
            is_refused = error.error_code == outbound_list.ERROR_CODE or (
                error.error_code == "proxy" and state.is_redirected
            )
            is_refused |= state.login is not None and state.is_redirected and not state.status
            if is_refused and state.sent and not state.is_safe:
                raise _not_sent_error(error.message, state) from None
            raise
        except TimeoutError:
            raise _no_response_error("timed_out", "timed out", state) from None
        except (aiohttp.ClientConnectorCertificateError, aiohttp.ClientConnectorSSLError) as error:
            # Must precede the next clause, because certificate errors are also `ValueError`s.
            rejection = _not_sent_error(f"TLS: {error_text.describe(error)}", state)
            # A record's own URL or a redirect may lead to another server than the connection's.
            is_own = not (state.is_foreign or state.sent)
            raise rejection.blaming(Blame.CONNECTION if is_own else Blame.RECORD) from None
        except aiohttp.RedirectClientError:
            # The error quotes the URL, which may be signed.
            raise _not_sent_error("a redirect has no valid HTTP URL", state) from None
        except (aiohttp.InvalidURL, ValueError) as error:
            raise _not_sent_error(
                f"invalid request: {error_text.describe(error)}", state, ErrorClass.DATA
            ) from None
        except aiohttp.TooManyRedirects:
            raise _not_sent_error(
                "too many redirects", state, cause=FailureCause.REDIRECT
            ) from None
        except (aiohttp.ClientError, OSError) as error:
            raise _transport_error(error, state) from None

    def _renew_login(self, response: Any, attempt: handshakes.Attempt | None) -> None:
        """Raise `_TokenRejected` unless a 401 is the server's verdict on the credential itself."""
        if attempt is None or self._handshake is None:
            raise _TokenRejected
        offers = response.headers.getall("WWW-Authenticate", [])
        if self._handshake.can_answer(attempt, offers):
            raise _TokenRejected(handshakes.Refusal(response.method, response.url, offers))

    async def _request(
        self,
        session: "ClientSession",
        body: Mapping[str, Any],
        url: "URL",
        state: _RequestState,
        *,
        headers: Mapping[str, str],
        data: Any,
    ) -> "HttpResponse":
        """Send a request, bypassing the session if it is simple, and return the response's head."""
        method, pool = body["method"], session.connector
        hooks = [state.cookies.middleware(lambda: state.is_foreign)] if state.cookies else None
        needs_session = body["redirects"] or hooks or state.login
        if not needs_session and body["path"].startswith("/") and pool is not None:
            if self._simple is None:
                template = self._request_class(
                    "GET", url, headers=session.headers, loop=asyncio.get_running_loop()
                )
                self._simple = SimpleRequests(pool, template)
            if encoded := self._simple.encode(method, url.raw_path_qs, headers, data):
                return await _send_simple(self._simple, method, encoded, len(data or b""), state)
        _REQUEST_STATE.set(state)
        return await session.request(
            method,
            url,
            data=data,
            headers=headers,
            allow_redirects=body["redirects"],
            middlewares=hooks,
        )


def _login_of(request: "ClientRequest") -> handshakes.Attempt | None:
    """Return the login of the current request, unless it goes to another origin."""
    from yarl import URL

    state = _REQUEST_STATE.get()
    is_own = not state.is_foreign and request.url.origin() == URL(state.base_url).origin()
    return state.login if is_own else None


async def _send_simple(
    simple: SimpleRequests, method: str, encoded: bytes, size_bytes: int, state: _RequestState
) -> SimpleResponse:
    """Send a simple request with the outbound and fencing checks of any other request."""
    template = simple.template
    template.check_hop(template.url)

    def before_write(connection: "Connection") -> None:
        template.check_peer(connection)
        state.before_send()
        state.sent = (method, template.url)
        state.report_sent(template.url.raw_host, template.url.port, size_bytes=size_bytes)

    return await simple.send(method, encoded, before_write, may_resend=state.is_safe)


async def read_at_most(
    response: "HttpResponse", size_bytes: int, call: CallContext | None = None
) -> bytes:
    """Return the body of a response, or its first `size_bytes` bytes."""
    content, progress = bytearray(), TransferProgress(call)
    while chunk := await response.content.readany():
        content += chunk
        progress.add(len(chunk))
        if len(content) >= size_bytes:
            response.close()
            break
    return bytes(memoryview(content)[:size_bytes])


def _had_no_effect(rejection: "HttpResponse", state: _RequestState) -> bool:
    """Return whether the connection's own server refused a request before acting on it."""
    was_only_forwarded = all(hop.status in (307, 308) for hop in rejection.history)
    return not state.is_foreign and (state.is_safe or was_only_forwarded)


def _visible_headers(
    response: "HttpResponse", request: Mapping[str, Any], state: _RequestState
) -> dict[str, str]:
    """Return the headers that a step may see. With `lists_cookies`, each cookie is one line."""
    headers = _response_headers(response)
    if state.cookies is not None:
        headers.pop("set-cookie", None)
    elif "lists_cookies" in request and "set-cookie" in headers:
        lines = "\n".join(response.headers.getall("Set-Cookie"))
        headers["set-cookie"] = decode_with_latin1_fallback(lines)
    return headers


def _response_headers(response: "HttpResponse") -> dict[str, str]:
    """Return the headers by lower-case name, with the values of a repeated header joined."""
    headers = {name.lower(): value for name, value in response.headers.items()}
    if len(headers) == len(response.headers) and "".join(headers.values()).isascii():
        return headers
    values: dict[str, dict[str, None]] = {}
    for name, value in response.headers.items():
        values.setdefault(name.lower(), {})[decode_with_latin1_fallback(value)] = None
    return {
        name: list(distinct)[-1] if name in _SINGLE_VALUED else ", ".join(distinct)
        for name, distinct in values.items()
    }


def _upload(content: Any, call: CallContext) -> tuple[Any, dict[str, str]]:
    """Return the body to give to aiohttp and its extra headers. Stored content is streamed."""
    if isinstance(content, bytes) and len(content) > _PIECE_BYTES:
        from molecule.connector_base.support._http_payloads import PiecewisePayload

        return PiecewisePayload(content, call, _PIECE_BYTES), {}
    if not isinstance(content, list):
        return content, {}
    fetch = call.fetch
    if fetch is None:
        raise StepError("stored content can be sent only by a cluster", error_class=ErrorClass.DATA)
    parts = [
        part
        for segment in content
        for part in (segment.parts if isinstance(segment, Stored) else (segment,))
    ]

    async def chunks() -> AsyncIterator[bytes]:
        for part in parts:
            whole = part if isinstance(part, bytes) else await fetch(part)
            async for piece in Outgoing(whole, call).pieces(_PIECE_BYTES):
                yield piece

    size = sum(len(part) if isinstance(part, bytes) else part.size_bytes for part in parts)
    return chunks(), {"Content-Length": str(size)}


@functools.cache
def _shared_tls_context() -> ssl.SSLContext:
    """Return one context for all connections without a CA, because loading the CAs is slow."""
    return create_tls_context(None, None)


def _fenced(
    request_class: type[Any], anonymous_tls: ssl.SSLContext, *, requires_tls: bool
) -> type[Any]:
    import aiohttp
    from yarl import URL

    class FencedRequest(request_class):  # type: ignore[misc]  # aiohttp is imported lazily
        """Runs the fencing check after connecting, immediately before the first byte is sent."""

        def __init__(self, method: str, url: URL, **options: Any) -> None:
            state = _REQUEST_STATE.get()
            if state.sent:
                state.is_redirected = True
                url = URL(foreign_urls.escape_illegal(str(url)), encoded=True)
                state.is_foreign |= not foreign_urls.is_same_server(state.base_url, str(url))
            if state.is_foreign:
                if requires_tls and url.scheme != "https":
                    raise ValueError(f"{url.origin()} is unencrypted, which `tls: verify` forbids")
                options["ssl"] = anonymous_tls
                options["headers"] = {
                    name: value
                    for name, value in options["headers"].items()
                    if name.lower() in foreign_urls.PUBLIC_HEADERS
                }
            super().__init__(method, url, **options)

        async def send(self, *args: Any, **kwargs: Any) -> Any:
            state = _REQUEST_STATE.get()
            sent, sending_now = state.sent, (self.method, self.url)
            if sent == sending_now and not state.is_safe:
                # aiohttp would resend after a lost connection, but only the engine may retry a
                # write.
                raise aiohttp.ServerDisconnectedError("connection lost")
            if state.credential_header and self.url.origin() != URL(state.base_url).origin():
                # After an upgrade to HTTPS, aiohttp removes only `Authorization`.
                self.headers.popall(state.credential_header, None)
            check_outgoing_headers(self.headers, state.credential_header)
            self.check_peer(args[0])
            state.before_send()
            state.sent = sending_now
            state.report_sent(self.url.raw_host, self.url.port, size_bytes=self._body_bytes())
            return await super().send(*args, **kwargs)

        def _body_bytes(self) -> int:
            """Return the size of this request's body, which a redirect may have dropped."""
            size_bytes: int | None = getattr(self.body, "size", 0)
            # A streamed body has no size of its own, and `_upload` has set the header.
            return int(self.headers.get("Content-Length", 0)) if size_bytes is None else size_bytes

    return FencedRequest


def _transport_error(error: Exception, state: _RequestState) -> StepError:
    """Return the error for a failed proxy or connection, or a response that cannot be read."""
    import aiohttp

    if refusal := proxies.proxy_error(error):
        return (
            _not_sent_error(refusal.message, state) if state.sent and not state.is_safe else refusal
        )
    if isinstance(error, aiohttp.ClientResponseError):
        # The parser's message quotes the response, and its `400` is not the server's status.
        is_large = "more than" in error.message or "Too many headers" in error.message
        reason = (
            f"it has a header over {HEADER_BYTES_MAX} bytes or more than {HEADERS_MAX} headers"
            if is_large
            else f"it is not valid HTTP ({' '.join(error.message.split(':')[0].split())[:80]})"
        )
        message = f"the server responded, but the response cannot be read: {reason}"
        return _no_response_error("unreadable_response", message, state)
    message = error_text.describe(error)
    if state.status:
        message = f"the server responded with {state.status}, but the body is unreadable: {message}"
    return _no_response_error("connection_failed", message, state)


def _not_sent_error(
    message: str, state: _RequestState, error_class: ErrorClass = ErrorClass.PERMANENT, **facts: Any
) -> StepError:
    """Return the error for a request that could not be sent.

    If a write was already sent and then redirected, its outcome is unknown.
    """
    if state.sent and not state.is_safe:
        return _no_response_error("redirected", message, state)
    return StepError(message, error_class=error_class, **facts)


def _no_response_error(code: str, message: str, state: _RequestState) -> StepError:
    if state.sent:
        return StepError(
            f"{message}, after sending", error_class=ErrorClass.TRANSIENT_UNKNOWN, error_code=code
        )
    return StepError(
        f"{message}, before sending", error_class=ErrorClass.TRANSIENT_DEFINITE, error_code=code
    )


def _with_call_headers(headers: Mapping[str, str], call: CallContext) -> dict[str, str]:
    """Add the idempotency key and the trace headers, unless the step set its own."""
    has_own_trace = call.trace and call.trace.keys() & {name.lower() for name in headers}
    trace = {} if has_own_trace else call.trace
    return {**idempotency_keys.with_key(headers, call), **trace}
