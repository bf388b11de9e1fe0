"""The `soap` connector: an `http` connection that can also send a WS-Security header."""

from collections.abc import Callable
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.network import Network
from molecule.component.registry import connector
from molecule.component.spec import Example, Field
from molecule.connector_base.http.connector import SPEC, Http
from molecule.connectors.soap.envelope_headers import add_timestamp, add_username_token
from molecule.model.errors import InvalidConfig

_FIELDS: Final = {
    "wss_user": Field.text("User name of the WS-Security username token.", required=False),
    "wss_password": Field.credential("Password of the WS-Security username token."),
    "wss_password_type": Field.choice(
        "How the token carries the password: as `text`, or as a `digest` with a nonce and a time.",
        ("text", "digest"),
        default="text",
    ),
    "wss_timestamp": Field.duration(
        "Add a WS-Security timestamp that expires after this time, such as `5m`. WCF and Oracle "
        "Cloud services usually require one."
    ),
}


@connector(
    "soap",
    replace(
        SPEC,
        title="SOAP service",
        category="http",
        icon="globe",
        search_terms=("wsdl", "web service"),
        summary="A SOAP service whose WSDL was imported with `molecule connector import`.",
        fields={**SPEC.fields, **_FIELDS},
        addresses=(*SPEC.addresses, "wss_password"),
        libraries=(*SPEC.libraries, "lxml"),
        is_shared=True,
        network=Network(urls=("base_url",), checks_addresses=True, counts_only_content=True),
        maturity="independent",
        example=Example(
            config=(
                '{base_url: "https://erp.example.com", wss_user: shop, wss_password: "env:ERP_KEY"}'
            )
        ),
    ),
)
class Soap(Http):
    """The client of a `soap` connection."""

    def __init__(self, settings: Config, credential: Callable[[str], str]) -> None:
        super().__init__(settings, credential)
        if settings.has("wss_user") != settings.has("wss_password"):
            raise InvalidConfig("wss_user and wss_password must be set together")
        self._wss_password = ""

    async def open(self) -> None:
        """Create the session and load the password."""
        await super().open()
        if reference := self._settings.optional_text("wss_password"):
            self._wss_password = self._credential(reference)

    def add_security(self, envelope: Any) -> None:
        """Add the WS-Security header, if any. Each attempt needs its own, because it expires."""
        now = datetime.now(UTC)
        if self._settings.has("wss_timestamp"):
            lifetime = timedelta(milliseconds=self._settings.duration_ms("wss_timestamp"))
            add_timestamp(envelope, now, lifetime)
        if user := self._settings.optional_text("wss_user"):
            is_digest = self._settings.text("wss_password_type") == "digest"
            add_username_token(envelope, now, user, self._wss_password, is_digest=is_digest)
