"""The `edi` connector: the agreement with one trading partner."""

import asyncio
import re
from collections.abc import Callable
from typing import Any, Final, NamedTuple

from molecule.sdk import Config, ConnectorSpec, Example, Field, InvalidConfig, Network, connector
from molecule.sdk.edi import Defect, parse_edi_layout

CONTROL_NUMBER_MAX: Final = 999_999_999
X12_VERSION: Final = "[0-9]{6}[A-Z0-9]{0,6}"
TOLERABLE: Final = (
    Defect.WRONG_COUNTS,
    Defect.WRONG_CONTROL_NUMBERS,
    Defect.REUSED_CONTROL_NUMBERS,
    Defect.WRONG_USAGE,
)
SYNTAX_CHARSETS: Final = {
    "UNOA": "ascii", "UNOB": "ascii", "UNOC": "iso-8859-1", "UNOD": "iso-8859-2",
    "UNOE": "iso-8859-5", "UNOF": "iso-8859-7", "UNOW": "utf-8", "UNOY": "utf-8",
}  # fmt: skip


class Party(NamedTuple):
    """The identifiers of one side."""

    id: str
    qualifier: str
    application: str
    routing: str = ""

    @property
    def in_unb(self) -> dict[str, str]:
        """The sender or recipient element of an EDIFACT interchange header."""
        return {"c1": self.id, "c2": self.qualifier, "c3": self.routing}

    def __str__(self) -> str:
        return f"{self.qualifier}:{self.id}" if self.qualifier else self.id


def _optional(doc: str) -> Field:
    return Field.text(doc, required=False)


@connector(
    "edi",
    ConnectorSpec(
        title="Trading partner",
        category="applications",
        icon="building-2",
        search_terms=("b2b", "x12", "edifact", "997", "999", "ta1", "contrl"),
        summary="The identifiers, transport and tolerances agreed with an X12 or EDIFACT partner.",
        fields={
            "standard": Field.choice("EDI standard.", ("x12", "edifact")),
            "local_id": Field.text("Your interchange ID."),
            "partner_id": Field.text("The partner's interchange ID."),
            "transport": Field.text(
                "Process that delivers an interchange, for example with `as2.send`."
            ),
            "transport_connection": _optional(
                "The partner's AS2 connection, if a listener or transport serves several partners."
            ),
            "name": _optional("Name in the console and in alerts. Default: `partner_id`."),
            "local_qualifier": _optional("Qualifier of `local_id`. Default for X12: `ZZ`."),
            "partner_qualifier": _optional("Qualifier of `partner_id`. Default for X12: `ZZ`."),
            "local_application": _optional("Your code in X12's `GS`. Default: `local_id`."),
            "partner_application": _optional("The partner's code in `GS`. Default: `partner_id`."),
            "local_routing": _optional("Your address for reverse routing in EDIFACT's `UNB`."),
            "partner_routing": _optional("The partner's routing address in `UNB`."),
            "authorization": Field.credential("Authorization information to send in `ISA02`."),
            "authorization_qualifier": _optional("Its qualifier, `ISA01`. Default: `03`."),
            "password": Field.credential("Password to send in `ISA04` or `UNB`."),
            "password_qualifier": _optional("Its qualifier. Default for X12's `ISA03`: `01`."),
            "version": _optional(
                "X12 version (`GS08`) or EDIFACT syntax to send. Default: `005010` or `UNOC:3`."
            ),
            "usage": Field.choice(
                "Usage indicator, in both directions.", ("production", "test"), default="production"
            ),
            "acknowledge_with": Field.choice(
                "Functional acknowledgement to send. Default: `997` or `contrl`.",
                ("997", "999", "contrl", "none"),
                required=False,
            ),
            "expect": Field.choice(
                "Acknowledgement to wait for. `functional`: a 997, a 999, or a CONTRL that accepts "
                "or rejects. `receipt`: a TA1 or any CONTRL is also enough.",
                ("functional", "receipt", "none"),
                default="functional",
            ),
            "expect_within": Field.duration(
                "Time after which an acknowledgement is overdue.", default="24h"
            ),
            "tolerate": Field.texts(
                f"Defects to accept: {', '.join(f'`{each}`' for each in TOLERABLE)}.",
                required=False,
            ),
            "first_control_number": Field.integer(
                "Lowest control number to send.", default=1, minimum=1, maximum=CONTROL_NUMBER_MAX
            ),
            "history": Field.integer(
                "Exchanges to keep in each direction. Duplicates are recognized among them. "
                "Each takes about 400 bytes in the key table `edi_exchanges`.",
                default=500,
                minimum=10,
                maximum=20_000,
            ),
            "charset": Field.choice(
                "Character encoding. By default, UTF-8 is read and X12 is sent as ASCII. EDIFACT "
                "is sent in the encoding of its syntax instead.",
                ("utf-8", "ascii", "iso-8859-1", "iso-8859-15", "windows-1252"),
                required=False,
            ),
            "characters": Field.choice(
                "Characters that sent messages may contain. `standard` refuses line breaks, "
                "other control characters, and those outside the partner's character set. For "
                "X12, that set is printable ASCII or `charset`. For EDIFACT, it is that of the "
                "syntax.",
                ("standard", "any"),
                default="standard",
            ),
            "overrides": Field.any(
                "The partner's [changes to message schemas](edi-schemas.md#partner-overrides), by "
                "message type."
            ),
            "layout": Field.any(
                "Delimiters and loops, as for the [format](formats.md#x12-and-edifact)."
            ),
        },
        addresses=("authorization", "password"),
        network=Network(),
        maturity="independent",
        example=Example(
            config="{standard: x12, local_id: SHOP, partner_id: ACME, transport: deliver-to-acme}"
        ),
    ),
)
class Partner:
    """Holds the validated settings of a partner file. It opens no network connection."""

    def __init__(self, settings: Config, credential: Callable[[str], str]) -> None:
        self.standard = settings.text("standard")
        self.is_x12 = self.standard == "x12"
        self.local, self.remote = self._party(settings, "local"), self._party(settings, "partner")
        self.name = settings.optional_text("name") or self.remote.id
        self.transport = settings.text("transport")
        self.transport_connection = settings.optional_text("transport_connection") or ""
        self.overrides: dict[str, Any] = settings.anything("overrides") or {}
        self._check_overrides(self.overrides)
        self.version = self._version(settings)
        self.is_test = settings.text("usage") == "test"
        kinds = ("997", "999", "none") if self.is_x12 else ("contrl", "none")
        self.acknowledge_with = settings.optional_text("acknowledge_with") or kinds[0]
        if self.acknowledge_with not in kinds:
            raise InvalidConfig(f"acknowledge_with: {self.standard} allows {', '.join(kinds)}")
        self.expect = settings.text("expect")
        self.expect_within_ms = settings.duration_ms("expect_within")
        self.first_control_number = settings.integer("first_control_number")
        self.history = settings.integer("history")
        self.charset = settings.optional_text("charset") or "utf-8"
        self.has_charset = settings.has("charset")
        self.characters = settings.text("characters")
        self._settings, self._credential = settings, credential
        self._check_envelope_settings()
        self.security: dict[str, Any] = {}
        """The elements of the interchange header that hold credentials, once the client is open."""
        self.layout = parse_edi_layout(self.standard, settings.anything("layout") or {})
        self.tolerated = set(settings.texts("tolerate"))
        if unknown := self.tolerated.difference(TOLERABLE):
            raise InvalidConfig(f"tolerate: {min(unknown)} is not one of {', '.join(TOLERABLE)}")
        if not self.layout.rejects_wrong_counts:
            self.tolerated.add(Defect.WRONG_COUNTS)
        self.counter_lock = asyncio.Lock()
        """Keeps this client's calls from competing for a counter. Uniqueness does not need it."""
        self.latest_numbers: dict[str, int] = {}
        """The counters as last read, by direction. They only predict which rows to read ahead."""

    def _check_overrides(self, overrides: object) -> None:
        pattern, example = ("[0-9]{3}", '"850"') if self.is_x12 else ("[A-Z]{6}", "ORDERS")
        if not isinstance(overrides, dict) or not all(
            isinstance(key, str) and re.fullmatch(pattern, key) for key in overrides
        ):
            raise InvalidConfig(f"overrides: must be a map by message type, such as {example}")

    def _party(self, settings: Config, side: str) -> Party:
        name, length_max = settings.text(f"{side}_id").strip(), 15 if self.is_x12 else 35
        if not 0 < len(name) <= length_max or not name.isascii():
            raise InvalidConfig(f"{side}_id: must have 1 to {length_max} ASCII characters")
        qualifier = settings.optional_text(f"{side}_qualifier") or ("ZZ" if self.is_x12 else "")
        if not re.fullmatch("[A-Z0-9]{2}" if self.is_x12 else "[A-Z0-9]{0,4}", qualifier):
            raise InvalidConfig(f'{side}_qualifier: must be a code such as ZZ or "14"')
        application = settings.optional_text(f"{side}_application") or name
        return Party(name, qualifier, application, settings.optional_text(f"{side}_routing") or "")

    def _check_envelope_settings(self) -> None:
        settings = self._settings
        for name in ("local_routing", "partner_routing") if self.is_x12 else ("authorization",):
            if settings.has(name):
                raise InvalidConfig(f"{name}: {self.standard} has no such element; remove it")
        for name in filter(settings.has, ("authorization_qualifier", "password_qualifier")):
            if not re.fullmatch("[A-Z0-9]{2}", settings.text(name)):
                raise InvalidConfig(f'{name}: must be a code of two characters, such as "01"')

    def _secret(self, name: str, qualifier: str) -> tuple[str, str]:
        """Return a credential's qualifier and value. An error never quotes the value."""
        value, length_max = self._credential(self._settings.text(name)), 10 if self.is_x12 else 14
        if not (0 < len(value) <= length_max and value.isascii() and value.isprintable()):
            raise InvalidConfig(f"{name}: must have 1 to {length_max} printable ASCII characters")
        return self._settings.optional_text(f"{name}_qualifier") or qualifier, value

    def _version(self, settings: Config) -> str:
        default = "005010" if self.is_x12 else "UNOC:3"
        version = settings.optional_text("version") or default
        pattern = X12_VERSION if self.is_x12 else f"({'|'.join(SYNTAX_CHARSETS)}):[1-4]"
        if not re.fullmatch(pattern, version):
            raise InvalidConfig(f'version: must look like "{default}", got {version}')
        return version

    async def open(self) -> None:
        """Read the credentials. The transport process has its own connection."""
        header = self.security
        if self._settings.has("authorization"):
            header["e1"], header["e2"] = self._secret("authorization", "03")
        if self._settings.has("password") and self.is_x12:
            header["e3"], header["e4"] = self._secret("password", "01")
        elif self._settings.has("password"):
            qualifier, password = self._secret("password", "")
            header["e6"] = {"c1": password, "c2": qualifier}

    async def close(self) -> None:
        """Do nothing."""

    async def test(self) -> str:
        """Describe the agreement."""
        return (
            f"valid {self.standard} settings for {self.local} and {self.remote}; to reach the "
            f"partner, test the connection that {self.transport} uses"
        )
