"""Shared code of the message broker connectors: addresses, TLS and message bodies.

A broker connection is encrypted unless its settings explicitly contain `tls: off`.
"""

import hashlib
import re
import ssl
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import unquote, urlsplit

from molecule.component.batches.binary_fields import content_with_types
from molecule.component.config import Config
from molecule.component.spec import Field
from molecule.connector_base.support import tls
from molecule.connector_base.support.body_writer import BodyWriter
from molecule.expression.names import Names
from molecule.expression.places import as_content
from molecule.formats import writing
from molecule.formats.binary.layout import BINARY_FORMATS
from molecule.formats.records import CHARSETS, FORMATS, MEDIA_TYPES
from molecule.formats.schema_field import SCHEMA, schema_of
from molecule.model.document import Document
from molecule.model.errors import InvalidConfig
from molecule.model.types.field_types import FieldTypes

ADDRESS: Final = {
    "password": Field.credential("Password to log in with."),
    **tls.FIELDS,
}
"""The connection fields that accompany a broker's `url`."""

_POOL_MAX: Final = 1_000


def pool(default: int) -> Field:
    """Return the connection field that limits the number of concurrent publishes."""
    description = "Maximum messages in flight per worker."
    return Field.integer(description, default=default, minimum=1, maximum=_POOL_MAX)


CONTENT: Final = {
    "content": Field.template("Message body to send instead of the document.", required=False),
    "format": Field.choice(
        "Format of the message body. If omitted, a string is sent as text and bytes are unchanged.",
        FORMATS,
        default="json",
    ),
    "charset": Field.choice(
        "Character encoding of the body. Ignored for JSON.", CHARSETS, default="utf-8"
    ).added_in("0.9.0", values=["cp932"]),
    "layout": Field.layout(),
    "schema": SCHEMA,
}
"""The message body fields that all publish operations share."""
MESSAGE_ID: Final = "message-id"
"""The header that carries the effect key if the protocol has no message ID field. Consumers can use
it to drop duplicates.
"""
_SERVER: Final = re.compile(r"(?P<host>[A-Za-z0-9._-]+|\[[0-9A-Fa-f:.]+\]):(?P<port>[0-9]{1,5})")
_PORT_MAX: Final = 65_535


@dataclass(frozen=True, slots=True)
class Address:
    """The address and TLS settings of a broker. Never contains the password."""

    host: str
    port: int
    user: str | None
    path: str
    is_encrypted: bool
    ca: str | None

    @property
    def shown(self) -> str:
        """The address as `HOST:PORT`, with an IPv6 host in brackets."""
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    def trust(self) -> ssl.SSLContext | None:
        """Return the TLS context that verifies the broker, or None if TLS is off.

        Blocks while it reads the CA file.
        """
        return tls.create_context(self.ca) if self.is_encrypted else None


def read_address(settings: Config, ports: Mapping[str, int]) -> Address:
    """Parse a broker address from the `url`, `tls` and `ca` settings.

    `ports` maps two URL schemes to their default ports: first the plain scheme, then the encrypted
    one. Raises `InvalidConfig`.
    """
    plain, encrypted = ports
    try:
        parts = urlsplit(settings.text("url"))
        port = parts.port
    except ValueError:  # The error quotes part of the URL, which may be a password.
        raise InvalidConfig(f"url: {tls.MALFORMED_URL}") from None
    if parts.scheme not in ports or not parts.hostname:
        raise InvalidConfig(f"url: must be {encrypted}://USER@HOST:PORT")
    if parts.password is not None:
        raise InvalidConfig("url: must not contain a password; use the `password` field")
    if parts.query or parts.fragment:
        raise InvalidConfig("url: must not contain a query string or fragment")
    is_encrypted = parts.scheme == encrypted
    if is_encrypted != (settings.text("tls") != "off"):
        raise InvalidConfig(
            f"url: {plain}:// is not encrypted; use {encrypted}://, or set `tls: off`"
            if not is_encrypted
            else f"tls: off cannot be combined with {encrypted}://"
        )
    return Address(
        host=parts.hostname,
        port=port or ports[parts.scheme],
        user=unquote(parts.username) if parts.username else None,
        path=unquote(parts.path.removeprefix("/")),
        is_encrypted=is_encrypted,
        ca=settings.optional_text("ca"),
    )


def read_servers(settings: Config, field: str = "servers") -> tuple[Address, ...]:
    """Parse broker addresses from the list `field` (`HOST:PORT`) and the `tls` and `ca` settings.

    Raises `InvalidConfig`.
    """
    addresses = []
    for server in settings.texts(field):
        match = _SERVER.fullmatch(server)
        if match is None or not 0 < int(match["port"]) <= _PORT_MAX:
            raise InvalidConfig(
                f"{field}: each entry must be HOST:PORT, without a user or password"
            )
        addresses.append(
            Address(
                host=match["host"].strip("[]"),
                port=int(match["port"]),
                user=None,
                path="",
                is_encrypted=settings.text("tls") != "off",
                ca=settings.optional_text("ca"),
            )
        )
    if not addresses:
        raise InvalidConfig(f"{field}: must list at least one server")
    return tuple(addresses)


class Content:
    """Serializes documents into message bodies, as configured by the `CONTENT` fields."""

    def __init__(self, config: Config, *, may_use_registry: bool = False) -> None:
        self._content = config.optional_template("content")
        self._follows_value = config.is_omitted("format") and schema_of(config) is None
        if self._content and (self._follows_value or config.text("format") == "text"):
            self._content = as_content(self._content)
        self._charset = config.text("charset")
        self.writer = BodyWriter(
            config.text("format"),
            schema_of(config),
            config.anything("layout"),
            config.text("charset"),
        )
        if not may_use_registry:
            self.writer.check_schema()

    @property
    def has_schema(self) -> bool:
        """Whether the bodies must fit a schema. Assign it to the operation's `fails_alone`."""
        return self.writer.schema is not None or self.writer.format in BINARY_FORMATS

    @property
    def media_type(self) -> str:
        """The media type of the format. `encode` gives that of one body."""
        return MEDIA_TYPES[self.writer.format]

    def write(self, document: Document, names: Names) -> bytes:
        """Return the message body for `document`.

        Raises a data error if the format cannot represent the value.
        """
        return self.encode(document, names)[0]

    def encode(self, document: Document, names: Names) -> tuple[bytes, str]:
        """Return the result of `write`, and its media type."""
        takes_bytes = self._follows_value or self.writer.format == "bytes"
        value, types = content_with_types(self._content, document, names, takes_bytes=takes_bytes)
        if not (self._follows_value and isinstance(value, str | bytes)):
            return self.writer.write(value, types), self.media_type
        format_ = writing.format_of(value)
        charset = f"; charset={self._charset}" if format_ == "text" else ""
        return writing.write(value, format_, charset=self._charset), MEDIA_TYPES[format_] + charset

    def value(self, document: Document, names: Names) -> tuple[Any, FieldTypes]:
        """Return the value for `writer`, and the types of its fields."""
        return content_with_types(
            self._content, document, names, takes_bytes=self.writer.format == "bytes"
        )


def short_id(key: str, *, bytes_max: int) -> str:
    """Return `key` as a message ID, or its SHA-256 digest if it exceeds `bytes_max`."""
    return key if len(key.encode()) <= bytes_max else hashlib.sha256(key.encode()).hexdigest()
