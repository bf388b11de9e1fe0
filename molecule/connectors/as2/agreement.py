"""The names and security settings that two trading partners have agreed on."""

import hashlib
import re
from dataclasses import dataclass
from email import utils
from typing import Final

from molecule.sdk import Config, Field, InvalidConfig

FIELDS: Final = {
    "local_id": Field.text("Your AS2 name."),
    "partner_id": Field.text("The partner's AS2 name."),
    "sign": Field.choice(
        "Digest for signing sent messages.",
        ("sha256", "sha384", "sha512", "sha1", "none"),
        default="sha256",
    ),
    "encrypt": Field.choice(
        "Cipher for sent messages.",
        ("aes256", "aes192", "aes128", "3des", "none"),
        default="aes256",
    ),
    "compress": Field.boolean("Compress sent messages before signing them."),
    "receipt": Field.choice(
        "Receipt (MDN) to request for sent messages.",
        ("signed", "unsigned", "none"),
        default="signed",
    ),
    "receipt_url": Field.text(
        "URL at which the partner reaches your listener. If set, receipts are "
        "asynchronous. A process with `as2.listen` on this connection must receive "
        "them.",
        required=False,
    ),
    "receipt_timeout": Field.duration(
        "The step waits three times this long for an asynchronous receipt. With "
        "`effect: idempotent`, it resends after each period. A step with `undo` waits "
        "at most for its `timeout`.",
        default="10m",
    ),
    "require_signature": Field.boolean("Refuse messages that are not signed.", default=True),
    "require_encryption": Field.boolean("Refuse messages that are not encrypted.", default=True),
}
_NAME: Final = re.compile(r"[ -~]{1,128}")


@dataclass(frozen=True, slots=True)
class Agreement:
    """The values of `FIELDS`. The choice `none` is an empty string."""

    local_id: str
    partner_id: str
    sign: str
    encrypt: str
    compress: bool
    receipt: str
    receipt_url: str
    receipt_timeout_ms: int
    require_signature: bool
    require_encryption: bool

    @classmethod
    def read(cls, settings: Config) -> Agreement:
        """Read a connection's settings. Raises `InvalidConfig`."""
        for name in ("local_id", "partner_id"):
            if not _NAME.fullmatch(settings.text(name)):
                raise InvalidConfig(f"{name}: must have 1 to 128 printable ASCII characters")
        if settings.has("receipt_url") and settings.text("receipt") == "none":
            raise InvalidConfig("receipt_url: cannot be combined with `receipt: none`")
        return cls(
            local_id=settings.text("local_id"),
            partner_id=settings.text("partner_id"),
            sign=settings.text("sign").removeprefix("none"),
            encrypt=settings.text("encrypt").removeprefix("none"),
            compress=settings.boolean("compress"),
            receipt=settings.text("receipt").removeprefix("none"),
            receipt_url=settings.optional_text("receipt_url") or "",
            receipt_timeout_ms=settings.duration_ms("receipt_timeout"),
            require_signature=settings.boolean("require_signature"),
            require_encryption=settings.boolean("require_encryption"),
        )

    @property
    def digest(self) -> str:
        """The digest that the partner is asked to use in receipts."""
        return self.sign or "sha256"

    def scoped(self, key: str) -> str:
        """Return a hash of `key` that differs between partnerships."""
        return hashlib.sha256(f"{self.local_id}\n{self.partner_id}\n{key}".encode()).hexdigest()[
            :32
        ]

    def message_id(self, key: str) -> str:
        """Return the same Message-ID, without angle brackets, for the same key."""
        return f"{self.scoped(key)}@molecule"

    def headers(self, message_id: str) -> dict[str, str]:
        """Return the HTTP headers that every message and receipt has."""
        return {
            "AS2-Version": "1.1",
            "AS2-From": _quoted(self.local_id),
            "AS2-To": _quoted(self.partner_id),
            "Message-ID": f"<{message_id}>",
            "MIME-Version": "1.0",
            "Date": utils.formatdate(usegmt=True),
        }


def _quoted(name: str) -> str:
    return f'"{utils.quote(name)}"' if re.search(r'[ "\\<]', name) else name
