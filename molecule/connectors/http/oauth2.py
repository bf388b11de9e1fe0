"""Obtain OAuth2 access tokens with the client credentials grant (RFC 6749, 4.4).

All calls of a connection in one worker share a token. It is renewed before it expires. If renewal
fails, the old token is used until it expires.
"""

import asyncio
import re
import ssl
from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import quote_plus, urlsplit

import orjson

from molecule.connectors.http.auth import basic_authorization
from molecule.connectors.http.proxies import Proxies, proxy_error
from molecule.connectors.support.unreachable import unreachable
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

if TYPE_CHECKING:
    from aiohttp import ClientResponse, ClientSession

_RESPONSE_TIMEOUT_S: Final = 10
_RESPONSE_BYTES_MAX: Final = 64 * 1024
_DEFAULT_LIFETIME_S: Final = 300
"""The assumed lifetime of a token that has no `expires_in`."""
_RENEWAL_MARGIN_S: Final = 60
_RENEWAL_MARGIN_DIVISOR: Final = 5
"""A short-lived token is renewed when a fifth of its lifetime remains."""
_RETRY_DELAY_S: Final = 5
_SECRET_LENGTH: Final = 8
_TOKEN: Final = re.compile(r"[\x21-\x7e]+")
_CODE: Final = re.compile(r"[a-z_]{1,40}")


@dataclass(frozen=True, slots=True)
class Token:
    """An access token. Its times are on the event loop's clock."""

    text: str
    renew_at: float
    expires_at: float


class TokenCache:
    """Fetches the access token of one connection on demand and caches it."""

    def __init__(self, url: str, auth: Mapping[str, str], secret: str) -> None:
        self._url = url
        self._host = f"the token server {urlsplit(url).netloc}"
        self._form = {"grant_type": "client_credentials"}
        self._form |= {name: auth[name] for name in ("scope", "audience") if name in auth}
        self._headers = {"Accept": "application/json"}
        if auth.get("as") == "form":
            self._form |= {"client_id": auth["client"], "client_secret": secret}
        else:
            pair = quote_plus(auth["client"]), quote_plus(secret)
            self._headers["Authorization"] = basic_authorization(*pair)
        self._token: Token | None = None
        self._lock = asyncio.Lock()
        self._session: ClientSession | None = None

    def open(self, tls_context: ssl.SSLContext, proxies: Proxies) -> None:
        """Create the session without sending any request."""
        import aiohttp

        self._session = aiohttp.ClientSession(
            connector=aiohttp.TCPConnector(limit=1, ssl=tls_context),
            cookie_jar=aiohttp.DummyCookieJar(),
            timeout=aiohttp.ClientTimeout(total=_RESPONSE_TIMEOUT_S),
            **proxies.session_options(),
        )

    async def close(self) -> None:
        """Close the connection to the token server."""
        if self._session is not None:
            await self._session.close()
            self._session = None

    async def get(self) -> str:
        """Return a valid token, renewing it if necessary.

        Raises `StepError`: permanent if the credentials are rejected, else `transient.definite`.
        """
        async with self._lock:
            token, now = self._token, asyncio.get_running_loop().time()
            if token is not None and now < token.renew_at:
                return token.text
            try:
                self._token = await self._fetch()
            except StepError:
                if token is None or now >= token.expires_at:
                    raise
                self._token = Token(token.text, now + _RETRY_DELAY_S, token.expires_at)
            return self._token.text

    def invalidate(self, text: str) -> None:
        """Discard a token that the target rejected, unless another call already replaced it."""
        if self._token is not None and self._token.text == text:
            self._token = None

    def redact(self, content: bytes) -> bytes:
        """Remove the current token from an error response.

        No other redactor knows this token.
        """
        text = self._token.text if self._token is not None else ""
        return (
            content.replace(text.encode(), b"[token]") if len(text) >= _SECRET_LENGTH else content
        )

    async def _fetch(self) -> Token:
        import aiohttp

        if self._session is None:
            raise StepError("the connection is not open", error_class=ErrorClass.TRANSIENT_DEFINITE)
        requested_at = asyncio.get_running_loop().time()
        try:
            async with self._session.post(
                self._url, data=self._form, headers=self._headers, allow_redirects=False
            ) as response:
                payload = _parse_object(await _read_body(response))
                status = response.status
        except (aiohttp.ClientError, OSError) as error:  # Includes timeouts.
            raise proxy_error(error) or unreachable(error, self._host) from None
        text = payload.get("access_token")
        if status not in range(200, 300) or not isinstance(text, str) or not _TOKEN.fullmatch(text):
            raise self._token_error(status, payload)
        lifetime_s = _lifetime_s(payload.get("expires_in"))
        margin_s = min(_RENEWAL_MARGIN_S, lifetime_s / _RENEWAL_MARGIN_DIVISOR)
        return Token(text, requested_at + lifetime_s - margin_s, requested_at + lifetime_s)

    def _token_error(self, status: int, payload: Mapping[str, Any]) -> StepError:
        """Return the error for a failed access token request.

        Only the OAuth2 error code is quoted, because the rest of the response may echo the
        credentials.
        """
        code = str(payload.get("error", ""))
        reason = code if _CODE.fullmatch(code) else "no token"
        is_transient = status == 429 or status >= 500
        return StepError(
            f"{self._host} responded with {status}: {reason}",
            error_class=ErrorClass.TRANSIENT_DEFINITE if is_transient else ErrorClass.PERMANENT,
            error_code="not_ready" if is_transient else "credential",
        )


async def _read_body(response: "ClientResponse") -> bytes:
    content = bytearray()
    async for chunk in response.content.iter_any():
        content += chunk
        if len(content) > _RESPONSE_BYTES_MAX:
            return b""
    return bytes(content)


def _parse_object(content: bytes) -> Mapping[str, Any]:
    try:
        payload = orjson.loads(content)
    except orjson.JSONDecodeError:
        return {}
    return payload if isinstance(payload, dict) else {}


def _lifetime_s(expires_in: Any) -> float:
    """Parse `expires_in`, which some servers send as a string."""
    try:
        return max(0.0, float(expires_in))
    except (TypeError, ValueError):
        return _DEFAULT_LIFETIME_S
