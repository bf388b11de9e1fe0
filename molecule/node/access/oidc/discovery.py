"""Load and cache the OIDC provider's endpoints and signing keys.

Invariant: at most one load runs at a time, and loads are spaced apart. Tokens with unknown key IDs
therefore cannot make the node flood the provider.
"""

import asyncio
import contextlib
import math
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

import structlog
from joserfc import jwk
from joserfc.errors import JoseError

from molecule.model.errors import IdentityProviderUnavailable
from molecule.model.settings.oidc_settings import is_secure_url
from molecule.node.access.oidc.provider_http import Json, ProviderHttp

_log = structlog.get_logger()

REFRESH_AFTER_S: Final = 300
USABLE_FOR_S: Final = 24 * 3600
"""How long cached keys stay valid while the provider is unreachable."""
LOAD_INTERVAL_S: Final = 5


@dataclass(frozen=True, slots=True)
class ProviderMetadata:
    """The provider's discovery document and public keys."""

    document: Json
    keys: jwk.KeySet
    loaded_s: float


class Discovery:
    """A cache of the provider's metadata. Its methods raise `IdentityProviderUnavailable`."""

    def __init__(self, issuer: str, http: ProviderHttp, monotonic_s: Callable[[], float]) -> None:
        self._issuer, self._http, self._monotonic_s = issuer, http, monotonic_s
        self._metadata: ProviderMetadata | None = None
        self._loading: asyncio.Task[None] | None = None
        self._attempted_s = -math.inf
        self._failure = ""

    async def metadata(self) -> ProviderMetadata:
        """Return the cached metadata at once if it is usable, and refresh it in the background."""
        cached = self._metadata
        if cached is None or self._monotonic_s() - cached.loaded_s > USABLE_FOR_S:
            return await self.reload()
        if self._monotonic_s() - cached.loaded_s > REFRESH_AFTER_S:
            self._start_load()
        return cached

    async def reload(self) -> ProviderMetadata:
        """Return the result of a new load, or of the last one if that has only just ended."""
        self._start_load()
        if self._loading is not None:
            await asyncio.shield(self._loading)
        if self._failure or self._metadata is None:
            raise IdentityProviderUnavailable(self._failure)
        return self._metadata

    async def endpoint(self, name: str) -> str:
        """Return the URL of an endpoint, such as `token_endpoint`."""
        return self._url((await self.metadata()).document, name)

    def _start_load(self) -> None:
        if self._loading is None and self._monotonic_s() - self._attempted_s >= LOAD_INTERVAL_S:
            self._loading = asyncio.create_task(self._load())

    async def _load(self) -> None:
        try:
            self._metadata, self._failure = await self._fetch(), ""
        except IdentityProviderUnavailable as error:
            self._failure = error.message
            _log.warning("identity_provider_unavailable", error=error.message)
        finally:
            self._loading, self._attempted_s = None, self._monotonic_s()

    async def _fetch(self) -> ProviderMetadata:
        url = f"{self._issuer.rstrip('/')}/.well-known/openid-configuration"
        document = await self._http.get_metadata(url)
        if document.get("issuer") != self._issuer:
            raise self._http.unavailable(
                f"its issuer is {document.get('issuer')!r}, which `oidc.issuer` must match exactly"
            )
        listed = (await self._http.get_metadata(self._url(document, "jwks_uri"))).get("keys")
        keys: list[jwk.Key] = []
        for entry in listed if isinstance(listed, list) else ():
            # A key of an unsupported kind must not make the other keys unusable.
            with contextlib.suppress(JoseError, ValueError, TypeError, KeyError):
                keys.append(jwk.import_key(dict(entry)))
        if not keys:
            raise self._http.unavailable("it publishes no usable signing key")
        return ProviderMetadata(document, jwk.KeySet(keys), self._monotonic_s())

    def _url(self, document: Json, name: str) -> str:
        url = document.get(name)
        if not isinstance(url, str) or not is_secure_url(url):
            raise self._http.unavailable(f"its discovery document has no HTTPS {name}")
        return url
