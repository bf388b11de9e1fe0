"""Choose the forward proxy of each request, from a connection's settings or the node's environment.

aiohttp's own support for proxy variables is not used, because it also sends `.netrc` passwords.

Invariant: no message contains a proxy's password.
"""

import base64
import contextlib
import ipaddress
import re
import socket
import ssl
import urllib.request
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, Final, NamedTuple
from urllib.parse import quote, unquote, urlsplit

from molecule.component.config import Config
from molecule.component.spec import Field
from molecule.connector_base.support.outbound_guard import OutboundGuard, guard_of
from molecule.connector_base.support.tcp_keepalive import keepalive_socket
from molecule.connector_base.support.unreachable import unreachable
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.settings.outbound_list import Destination

if TYPE_CHECKING:
    from aiohttp import ClientResponse, TCPConnector
    from yarl import URL

FIELDS: Final = {
    "proxy": Field.text(
        "Forward proxy as `http://[user@]host:port`, or `none` to connect directly. Defaults to "
        "the node's `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY` variables.",
        required=False,
    ),
    "proxy_credential": Field.credential("Password of the user named in `proxy`."),
}
DIRECT: Final = "none"
_SETTING: Final = re.compile(r"https?://([^/\s@:?#]+@)?[^/\s@?#]+/?")
_FORM: Final = "http(s)://[user@]host[:port]"


class Origin(NamedTuple):
    """The parts of a URL that select a proxy."""

    scheme: str
    host: str
    port: int


@dataclass(frozen=True, slots=True)
class Proxy:
    """A proxy's URL without credentials, and the value of `Proxy-Authorization`, if any."""

    url: str
    authorization: str = field(default="", repr=False)

    @classmethod
    def parse(cls, address: str, password: str | None = None) -> "Proxy":
        """Parse a proxy URL, whose scheme may be omitted. Raises `ValueError`."""
        parts = urlsplit(address if "://" in address else f"http://{address}")
        if parts.scheme not in ("http", "https") or not parts.hostname or parts.port == 0:
            raise ValueError(_FORM)
        url = f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}"
        if parts.username is None:
            return cls(url)
        pair = f"{unquote(parts.username)}:{password or unquote(parts.password or '')}"
        return cls(url, f"Basic {base64.b64encode(pair.encode()).decode()}")


def url_with_login(settings: Config, credential: Callable[[str], str]) -> str | None:
    """Return the `proxy` setting with its password in the URL, for a library that requires that."""
    address = settings.optional_text("proxy")
    reference = settings.optional_text("proxy_credential")
    if address is None or reference is None:
        return address
    return address.replace("@", f":{quote(credential(reference), safe='')}@", 1)


def check(settings: Config) -> None:
    """Raise `InvalidConfig` if `proxy` is malformed or does not agree with `proxy_credential`."""
    address = settings.optional_text("proxy") or DIRECT
    if address != DIRECT:
        try:
            is_valid = _SETTING.fullmatch(address) and Proxy.parse(address)
        except ValueError:
            is_valid = None
        if not is_valid:
            raise InvalidConfig(
                f"proxy: must be {_FORM} or none; a password belongs in proxy_credential"
            )
    if settings.has("proxy_credential") and "@" not in address:
        raise InvalidConfig("proxy_credential: requires a user in proxy, as in http://user@host")


class Proxies:
    """The proxies of one connection. Without arguments, all requests are direct."""

    def __init__(
        self,
        explicit: Proxy | None = None,
        variables: Mapping[str, str] | None = None,
        *,
        guard: OutboundGuard | None = None,
    ) -> None:
        """`variables` maps `http`, `https` and `no` to the values of the `*_PROXY` variables."""
        self._explicit = explicit
        self._guard = guard or OutboundGuard()
        self._variables = dict(variables or {})

    @classmethod
    def configured(cls, settings: Config, credential: Callable[[str], str]) -> "Proxies":
        """Return the proxy that the connection sets, or else those of this process's variables."""
        address, guard = settings.optional_text("proxy"), guard_of(credential)
        if address is None:
            return cls(variables=urllib.request.getproxies_environment(), guard=guard)
        if address == DIRECT:
            return cls(guard=guard)
        reference = settings.optional_text("proxy_credential")
        return cls(Proxy.parse(address, credential(reference) if reference else None), guard=guard)

    def select(self, url: "URL | Origin") -> Proxy | None:
        """Return the proxy for `url`, or None. Raises `StepError` for a malformed variable."""
        address = self._variables.get(url.scheme)
        if not address or self._is_exempt(url):
            return self._explicit
        try:
            return Proxy.parse(address.strip())
        except ValueError:
            raise StepError(
                f"the node's {url.scheme.upper()}_PROXY variable must be "
                "http(s)://[user:password@]host[:port]; fix it, or set `proxy` on the connection",
                error_class=ErrorClass.PERMANENT,
                error_code="proxy",
            ) from None

    def _is_exempt(self, url: "URL | Origin") -> bool:
        host = url.host or ""
        exempt = self._variables.get("no", "")
        if is_loopback(host) or any(_contains(item, host) for item in exempt.split(",")):
            return True
        bypass = urllib.request.proxy_bypass_environment  # type: ignore[attr-defined]
        return bool(bypass(f"{host}:{url.port}", {"no": exempt.replace("*.", ".")}))

    def connector(
        self,
        tls_context: ssl.SSLContext,
        pool_class: "type[TCPConnector] | None" = None,
        **options: Any,
    ) -> "TCPConnector":
        """Return an aiohttp connector that connects only to addresses that it has checked."""
        import aiohttp

        guard, of_node = self._guard, self._node_proxies()

        class CheckedResolver(aiohttp.ThreadedResolver):
            async def resolve(
                self, host: str, port: int = 0, family: socket.AddressFamily = socket.AF_INET
            ) -> Any:
                found = await super().resolve(host, port, family)
                guard.check_resolved(host, (entry["host"] for entry in found))
                if (host, port) not in of_node:
                    guard.check_computed(host, port, (entry["host"] for entry in found))
                return found

        return (pool_class or aiohttp.TCPConnector)(
            ssl=tls_context, resolver=CheckedResolver(), socket_factory=keepalive_socket, **options
        )

    def _node_proxies(self) -> set[tuple[str | None, int | None]]:
        """Return the hosts and ports in the node's variables, which need no grant."""
        from yarl import URL

        urls = []
        for scheme in self._variables.keys() & {"http", "https"}:
            with contextlib.suppress(ValueError):  # `select` reports it.
                urls.append(URL(Proxy.parse(self._variables[scheme].strip()).url))
        return {(url.raw_host, url.port) for url in urls}

    def session_options(self) -> dict[str, Any]:
        """Return the arguments that make an aiohttp session use these proxies.

        The proxy is chosen again for each redirect. A request raises `StepError` if the outbound
        allow list refuses its URL or proxy, or if a proxy demands a login instead of forwarding it.
        Pass other errors to `proxy_error`.
        """
        import aiohttp
        from yarl import URL

        select, guard = self.select, self._guard

        class ProxiedRequest(aiohttp.ClientRequest):
            def __init__(self, method: str, url: URL, **options: Any) -> None:
                guard.check_computed(url.raw_host or "", url.port or 0)
                proxy = select(url)
                for hop in (url, URL(proxy.url)) if proxy else (url,):
                    self.check_hop(hop)
                login = {}
                if proxy is not None:
                    if proxy.authorization:
                        login["Proxy-Authorization"] = proxy.authorization
                    options |= {"proxy": URL(proxy.url), "proxy_headers": dict(login)}
                super().__init__(method, url, **options)
                if not self.is_ssl():  # Headers inside a tunnel would reach the target.
                    self.headers.update(login)

            @staticmethod
            def check_hop(hop: URL) -> None:
                """Check the host and port of the target or the proxy against the current list."""
                if guard.allowed is not None:
                    guard.check(Destination("host", hop.raw_host or "", hop.port or 0))

            def check_peer(self, conn: Any) -> None:
                """Check a connection's address, since a pooled one may be older than the list."""
                if guard.allowed and conn.transport:
                    peer = conn.transport.get_extra_info("peername")
                    guard.check_resolved(
                        (self.proxy or self.url).raw_host or "", peer[:1] if peer else ()
                    )

        return {"request_class": ProxiedRequest, "raise_for_status": self._check_response}

    async def _check_response(self, response: "ClientResponse") -> None:
        is_login = response.status == HTTPStatus.PROXY_AUTHENTICATION_REQUIRED
        # aiohttp sets `response.history` later. Reading it here would cache it as empty.
        if is_login and response.url.scheme == "http" and (proxy := self.select(response.url)):
            response.close()
            raise _refusal(proxy.url, response.status, response.reason or "")


def proxy_error(error: BaseException) -> StepError | None:
    """Return the definite error for a proxy that is unreachable or refused a tunnel, or None."""
    import aiohttp

    if isinstance(error, aiohttp.ClientHttpProxyError):
        return _refusal(str(error.request_info.real_url.origin()), error.status, error.message)
    if isinstance(error, aiohttp.ClientProxyConnectionError):
        cause = unreachable(error, f"the proxy {error.host}:{error.port}")
        return StepError(cause.message, error_class=cause.error_class, error_code="proxy")
    return None


def _refusal(proxy: str, status: int, reason: str) -> StepError:
    is_transient = status in (408, 429) or status >= HTTPStatus.INTERNAL_SERVER_ERROR
    if status in (401, 407):
        advice = "check the proxy's user and password"
    elif is_transient:
        advice = "check that the proxy can reach the target"
    else:
        advice = "allow the target on the proxy, or set `proxy: none`"
    return StepError(
        f"the proxy {proxy} did not forward the request ({status} {reason[:100]}); {advice}",
        error_class=ErrorClass.TRANSIENT_DEFINITE if is_transient else ErrorClass.PERMANENT,
        error_code="proxy",
    )


def is_loopback(host: str) -> bool:
    """Return whether `host` is this machine, to which the proxy variables do not apply."""
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return f".{host}".endswith(".localhost")


def _contains(network: str, host: str) -> bool:
    try:
        return ipaddress.ip_address(host) in ipaddress.ip_network(network.strip(), strict=False)
    except ValueError:
        return False
