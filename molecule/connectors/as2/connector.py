"""The `as2` connector: one trading partnership, in both directions."""

import asyncio
import re
import ssl
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Final
from urllib.parse import urlsplit

from molecule import sdk
from molecule.connectors.as2.agreement import FIELDS, Agreement
from molecule.sdk import Config, Example, Field
from molecule.sdk.http import JsonApi, Response, standalone_call
from molecule.sdk.listeners import SENDERS, ListenPort, server_tls

if TYPE_CHECKING:
    from molecule.connectors.as2._keys import Keys
    from molecule.connectors.as2._mime import Outgoing

RECEIPT_BYTES_MAX: Final = 1024 * 1024
_EXAMPLE: Final = Example(
    config="""
        local_id: SUPPLIER
        partner_id: RETAILER
        base_url: https://as2.example.com/receive
        identity: env:AS2_IDENTITY
        partner_certificate: env:RETAILER_CERTIFICATE
    """
)
_HTTP: Final = JsonApi.spec("A partner's server.", example=_EXAMPLE)
_HTTP_ADDRESSES: Final = (
    "credential",
    "certificate",
    "certificate_password",
    "ca",
    "proxy",
    "proxy_credential",
)
_ADDRESSES: Final = {
    "base_url": Field.text("URL at which the partner receives messages.", required=False),
    "partner_receipt_url": Field.text(
        "URL for the asynchronous receipts that the partner requests. Default: the URL "
        "in the request, which must have the scheme, host and port of `base_url`, or "
        "the next port. Delivery is tried for a day, and pauses for 30 minutes after a "
        "rejected password. While 200 receipts are outstanding, further messages get "
        "503.",
        required=False,
    ),
    "identity": Field.credential(
        "Your RSA certificates and their private keys, in one PEM string. Without it, "
        "receipts are unsigned.",
        sent=False,
    ),
    "partner_certificate": Field.credential(
        "The partner's RSA certificates, in one PEM string.", sent=False
    ),
    "listen": Field.text(
        "Local IP address and port for `as2.listen`, such as `0.0.0.0:4080`.", required=False
    ),
    "listen_certificate": Field.credential(
        "Certificate and private key in one PEM string, to listen with HTTPS instead of HTTP.",
        sent=False,
    ),
    "senders": SENDERS,
    **{name: _HTTP.fields[name] for name in _HTTP_ADDRESSES},
}
_URL: Final = re.compile(r"(?P<origin>https?://[\w.:\[\]-]+)(?P<path>/[!\"$-~]{0,1000})?", re.ASCII)


@sdk.connector(
    "as2",
    sdk.ConnectorSpec(
        title="AS2 partner",
        category="applications",
        icon="arrow-down-up",
        search_terms=("edi", "b2b", "trading partner", "mdn"),
        summary="A trading partner with which you exchange files over AS2.",
        fields={
            **FIELDS,
            **_ADDRESSES,
            "auth": Field.any("HTTP authentication at the partner: `{type: basic, user: NAME}`."),
            **{name: _HTTP.fields[name] for name in ("tls", "pool")},
            "message_bytes_max": Field.integer(
                "Maximum size of a received message in bytes, also after decompression.",
                default=256 * 1024**2,
                minimum=1024,
                maximum=2 * 1024**3,
            ),
        },
        addresses=(*_ADDRESSES, "receipt_url"),
        libraries=("asn1crypto.cms", "cryptography.x509", "aiohttp.web"),
        cautions=lambda settings: (
            _HTTP.cautions(_http_settings(settings)) if _HTTP.cautions else ()
        ),
        network=sdk.Network(
            urls=("base_url", "partner_receipt_url"),
            listen="listen",
            not_destinations=("receipt_url", "senders"),
            counts_only_content=True,
        ),
        maturity="independent",
        example=_EXAMPLE,
        extra="as2",
    ),
)
class As2:
    """Holds the partnership's keys, and the clients for the partner's URLs."""

    keys: "Keys"

    def __init__(self, settings: Config, credential: Callable[[str], str]) -> None:
        self.agreement = Agreement.read(settings)
        _check(settings, self.agreement)
        self.message_bytes_max = settings.integer("message_bytes_max")
        self.listen_tls: ssl.SSLContext | None = None
        self._settings, self._credential = settings, credential
        self._port = (
            ListenPort(settings, sdk.guard_of(credential)) if settings.has("listen") else None
        )
        self._url = settings.optional_text("base_url") or ""
        self._receipt_url = settings.optional_text("partner_receipt_url") or ""
        origins = {_split(url)[0] for url in (self._url, self._receipt_url) if url}
        self._servers = {origin: self._http(origin) for origin in origins}
        if self._port and not self._receipt_url and (origin := _next_port(self._url)):
            self._servers[origin] = self._http(origin, auth=None, credential=None)

    async def open(self) -> None:
        """Load the certificates, without connecting or listening."""
        try:
            import asn1crypto.cms  # noqa: F401
        except ImportError:
            raise sdk.missing_library("as2", "asn1crypto") from None
        from molecule.connectors.as2._keys import Keys

        identity, partner, listener = (
            self._credential(self._settings.text(name)) if self._settings.has(name) else None
            for name in ("identity", "partner_certificate", "listen_certificate")
        )
        self.keys = await asyncio.to_thread(Keys.load, identity, partner)
        if listener is not None:
            try:
                self.listen_tls = await asyncio.to_thread(server_tls, listener)
            except sdk.InvalidConfig as error:
                raise sdk.InvalidConfig(f"listen_{error.message}") from None
        for server in self._servers.values():
            await server.open()

    async def close(self) -> None:
        """Close all pooled connections."""
        for server in self._servers.values():
            await server.close()

    async def test(self) -> str:
        """Check the certificates and reach the partner's server. AS2 has no harmless message."""
        if self.keys.own:
            self.keys.signer()
        if self.keys.partner:
            self.keys.recipient()
        results = [f"{name} is valid until {end:%Y-%m-%d}" for name, end in self.keys.expiries()]
        if self._port is not None:
            self._port.check()
            results.append(f"may listen on {self._settings.text('listen')}")
        if self._url:
            server = self._http(self._url.partition("?")[0])
            try:
                await server.open()
                results.insert(0, await server.test())
            finally:
                await server.close()
        return "; ".join(results)

    def listen_port(self) -> ListenPort:
        """Return the port to listen on. Raises `StepError` if there is none."""
        if self._port is None:
            raise sdk.refused("as2.listen needs a connection with `listen`", "as2_settings")
        return self._port

    def receipt_destination(self, requested: str) -> str:
        """Return where to post a receipt. Raises `StepError`.

        No signature covers the requested URL, so it cannot select a server.
        """
        if not self._receipt_url and _split(requested)[0] not in self._servers:
            raise sdk.refused(
                f"{requested[:200]!a} is not on the server in base_url; set partner_receipt_url",
                "as2_settings",
            )
        return self._receipt_url or requested

    async def post_message(
        self, message: "Outgoing", call: sdk.CallContext
    ) -> tuple[Mapping[str, str], bytes]:
        """Return the headers and body of the partner's response. Raises `StepError`."""
        if not self._url:
            raise sdk.refused("as2.send needs a connection with `base_url`", "as2_settings")
        response = await self._post(self._url, message, call)
        return response.headers, response.content

    async def post_receipt(self, receipt: "Outgoing", requested_url: str) -> None:
        """Deliver an asynchronous receipt. Raises `StepError`."""
        await self._post(self.receipt_destination(requested_url), receipt, standalone_call())

    async def _post(self, url: str, entity: "Outgoing", call: sdk.CallContext) -> Response:
        origin, path = _split(url)
        headers = {**entity.headers, "Accept": "*/*", "Content-Length": str(entity.body.size)}
        body = {"method": "POST", "path": path, "headers": headers, "content": entity.body}
        request = sdk.Request(f"POST {url.partition('?')[0]}", body)
        return await self._servers[origin].fetch(request, call, needs_body=False)

    def _http(self, base_url: str, **changes: None) -> JsonApi:
        settings = _http_settings(self._settings, base_url=base_url, **changes)
        return JsonApi(settings, self._credential)


def _http_settings(settings: Config, **changes: str | None) -> Config:
    values = {
        name: settings.anything(name) if name in settings else field.default
        for name, field in _HTTP.fields.items()
    }
    return Config({**values, "response_bytes_max": RECEIPT_BYTES_MAX, **changes})


def _split(url: str) -> tuple[str, str]:
    """Return a URL's normalized origin and the rest, which are empty if it is invalid."""
    try:
        port = urlsplit(url).port
    except ValueError:
        return "", ""
    if (match := _URL.fullmatch(url)) is None:
        return "", ""
    origin = match["origin"].lower()
    if port == (443 if url.startswith("https") else 80):
        origin = origin.rpartition(":")[0]
    return origin, match["path"] or "/"


def _next_port(url: str) -> str:
    """Return the origin one port above the URL's own, where OpenAS2 takes receipts, or ""."""
    server, _, port = _split(url)[0].rpartition(":")
    return _split(f"{server}:{int(port) + 1}")[0] if port.isdecimal() else ""


def _check(settings: Config, agreement: Agreement) -> None:
    sends, listens = settings.has("base_url"), settings.has("listen")
    if not sends and not listens:
        raise sdk.InvalidConfig("base_url: set `base_url` to send, `listen` to receive, or both")
    for name in ("base_url", "receipt_url", "partner_receipt_url"):
        if settings.has(name) and not _split(settings.text(name))[0]:
            raise sdk.InvalidConfig(
                f"{name}: must be http(s)://host[:port][/path], without credentials"
            )
    if agreement.receipt_url and not listens:
        raise sdk.InvalidConfig(
            "receipt_url: needs `listen`, because as2.listen receives the receipts"
        )
    auth = settings.anything("auth")
    if auth is not None and not (isinstance(auth, Mapping) and auth.get("type") == "basic"):
        raise sdk.InvalidConfig("auth: must be {type: basic, user: NAME}")
    for name, purpose, is_needed in (
        ("identity", "sign", sends and agreement.sign),
        ("identity", "require_encryption", listens and agreement.require_encryption),
        ("partner_certificate", "encrypt", sends and agreement.encrypt),
        ("partner_certificate", "receipt: signed", sends and agreement.receipt == "signed"),
        ("partner_certificate", "require_signature", listens and agreement.require_signature),
    ):
        if is_needed and not settings.has(name):
            raise sdk.InvalidConfig(f"{name}: is required for `{purpose}`")
