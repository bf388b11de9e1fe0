"""The address of a Snowflake account, and the identity that signs in to it."""

import base64
import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final
from urllib.parse import urlsplit

from molecule.connectors.snowflake.names import IDENTIFIER
from molecule.sdk import Config, InvalidConfig, read_address, refused

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.asymmetric.rsa import RSAPrivateKey

_PORTS: Final = {"http": 80, "https": 443}
_KEY_BITS_MIN: Final = 2048


@dataclass(frozen=True, slots=True)
class Account:
    """The validated settings of a connection."""

    name: str
    user: str
    scheme: str
    host: str
    port: int
    context: Mapping[str, str]
    """The identifiers of the session's role, warehouse, database and schema, as they were given."""

    @classmethod
    def of(cls, settings: Config) -> "Account":
        """Read the settings, or raise `InvalidConfig`."""
        name, user = settings.text("account"), settings.text("user")
        if not re.fullmatch(r"(?a)\w[\w-]*(\.[\w-]+)*", name) or ".snowflakec" in name.lower():
            raise InvalidConfig(
                "account: must be an account identifier such as myorg-myaccount, without "
                "https:// or .snowflakecomputing.com"
            )
        kinds = ("role", "warehouse", "database", "schema")
        context = {kind: settings.text(kind) for kind in kinds if settings.has(kind)}
        for kind, identifier in context.items():
            if not IDENTIFIER.fullmatch(identifier):
                raise InvalidConfig(
                    f"{kind}: must be one name; put a name that has other characters than "
                    "letters, digits, _ and $ in double quotes"
                )
        if settings.has("proxy_credential"):
            # Here `tls: off` may concern only the proxy, and the account is still verified.
            url = settings.optional_text("url")
            if not (url or "").startswith("http://"):
                settings = Config({"url": url, "tls": "verify", "ca": settings.optional_text("ca")})
        if not settings.has("url"):
            if settings.text("tls") == "off":
                raise InvalidConfig("tls: off requires an http:// `url`")
            host = f"{name.lower()}.snowflakecomputing.com"
            return cls(name, user, "https", host, _PORTS["https"], context)
        address, parts = read_address(settings, _PORTS), urlsplit(settings.text("url"))
        if parts.username or parts.path.strip("/"):
            raise InvalidConfig("url: must be https://HOST[:PORT], without a user or path")
        return cls(name, user, parts.scheme, address.host, address.port, context)


def load_key(text: str, passphrase: str | None) -> "RSAPrivateKey":
    """Read a private key in PEM form, or the base64 text between its first and last lines."""
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import serialization
    from cryptography.hazmat.primitives.asymmetric.rsa import RSAPrivateKey

    password = passphrase.encode() if passphrase else None
    text = text.replace("\\n", "\n")  # Environment files often hold a key on one line.
    try:
        if "-----" in text:
            key = serialization.load_pem_private_key(text.encode(), password)
        else:
            key = serialization.load_der_private_key(base64.b64decode(text), password)
    except TypeError:
        fix = "is not encrypted; remove" if password else "is encrypted; set"
        raise refused(f"private_key: the key {fix} `passphrase`", "credential") from None
    except ValueError, UnsupportedAlgorithm:
        other_cause = ", or `passphrase` is wrong" if password else ""
        message = f"private_key: the secret is not a private key in PEM form{other_cause}"
        raise refused(message, "credential") from None
    if not isinstance(key, RSAPrivateKey) or key.key_size < _KEY_BITS_MIN:
        message = f"private_key: must be an RSA key of at least {_KEY_BITS_MIN} bits"
        raise refused(message, "credential")
    return key
