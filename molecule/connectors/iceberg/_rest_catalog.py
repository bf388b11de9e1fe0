"""A REST catalog that is reached only with the connection's addresses, CAs, proxy and login."""

import ssl
from typing import Any, Final
from urllib.parse import urlsplit

import requests
from pyiceberg.catalog.rest import RestCatalog
from pyiceberg.catalog.rest.auth import AuthManagerAdapter, LegacyOAuth2AuthManager, NoopAuthManager
from requests.adapters import HTTPAdapter

from molecule import sdk
from molecule.connectors.iceberg._files import Files
from molecule.connectors.iceberg.settings import CatalogSettings
from molecule.sdk import http

_CONNECT_TIMEOUT_S: Final = 10
_READ_TIMEOUT_S: Final = 60
_POOL: Final = 32


class ConfinedRestCatalog(RestCatalog):
    """A REST catalog whose responses cannot change where requests and secrets go."""

    def __init__(
        self, settings: CatalogSettings, files: Files, secret: str | None, proxy: str | None
    ) -> None:
        self._files = files
        self._session = session = requests.Session()
        session.trust_env = False
        session.headers["Content-type"] = "application/json"
        adapter = _Adapter(settings, proxy)
        session.mount("http://", adapter)
        session.mount("https://", adapter)
        try:
            session.auth = AuthManagerAdapter(_log_in(session, settings, secret))
            super().__init__("default", uri=settings.url, warehouse=settings.warehouse or "")
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        """Close the connections."""
        self._session.close()

    def _create_session(self) -> requests.Session:
        return self._session

    def _load_file_io(self, *_: Any, **__: Any) -> Files:
        return self._files


def _log_in(session: requests.Session, settings: CatalogSettings, secret: str | None) -> Any:
    if secret is None:
        return NoopAuthManager()
    if settings.client_id:
        login, scope = f"{settings.client_id}:{secret}", {"scope": settings.scope}
        return LegacyOAuth2AuthManager(session, settings.token_url, login, None, scope)
    token = secret.strip()
    if not token or not token.isascii() or not token.isprintable():
        raise sdk.refused("catalog_credential: a token must be one line of ASCII", "credential")
    return LegacyOAuth2AuthManager(session, initial_token=token)


def _origin(url: str) -> tuple[str, str, int]:
    parts = urlsplit(url)
    return parts.scheme, parts.hostname or "", parts.port or (80 if parts.scheme == "http" else 443)


class _Adapter(HTTPAdapter):
    def __init__(self, settings: CatalogSettings, proxy: str | None) -> None:
        super().__init__(pool_maxsize=_POOL)
        self._settings = settings
        self._proxy = proxy
        self._tls: ssl.SSLContext | None = None

    def build_connection_pool_key_attributes(self, request: Any, *args: Any, **kwargs: Any) -> Any:
        host, options = super().build_connection_pool_key_attributes(request, *args, **kwargs)
        if host["scheme"] == "https" and self._tls is None:
            self._tls = http.create_tls_context(self._settings.ca, with_system_cas=True)
        return host, {**options, "ssl_context": self._tls}

    def cert_verify(self, *_: Any, **__: Any) -> None:
        """Leave verification to the TLS context, without adding the library's own CAs."""

    def send(self, request: Any, *_: Any, **__: Any) -> requests.Response:
        is_login = "urlencoded" in request.headers.get("Content-type", "")
        field, expected = "catalog", self._settings.url
        if is_login:
            field, expected = "token_url", self._settings.token_url
            request.headers.pop("Authorization", None)
        scheme, host, port = _origin(request.url)
        if (scheme, host, port) != _origin(expected):
            raise sdk.refused(
                f"the catalog refers to {scheme}://{host}:{port}; if you trust that address, use "
                f"it in `{field}`",
                "not_allowed",
            )
        if self._proxy is None and not http.is_loopback(host):
            proxies = requests.utils.get_environ_proxies(request.url)
        else:
            proxies = {scheme: self._proxy} if self._proxy and self._proxy != "none" else {}
        return super().send(request, timeout=(_CONNECT_TIMEOUT_S, _READ_TIMEOUT_S), proxies=proxies)
