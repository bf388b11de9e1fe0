"""Validate the URLs of an `http` connection and warn about unencrypted credentials."""

import re
from typing import Final

from molecule.component.config import Config
from molecule.connectors import trust
from molecule.model.errors import InvalidConfig

_URL: Final = re.compile(r"https?://[^/\s@?#]+(/[^\s?#]*)?")
_FIELDS: Final = {"base_url": "prefix", "token_url": "path"}
_CLEAR: Final = "http://"


def check(settings: Config) -> None:
    """Raise `InvalidConfig` for a URL that is malformed, has a secret or violates `tls`."""
    if settings.has("ca") and settings.has("ca_file"):
        raise InvalidConfig("ca_file: is the former name of ca; set only ca")
    tls = settings.optional_text("tls")
    for name, rest in _FIELDS.items():
        address = settings.optional_text(name)
        if address is None:
            continue
        if not _URL.fullmatch(address.rstrip("/") if name == "base_url" else address):
            told = f"{name}: must be http(s)://host[:port][/{rest}], without credentials"
            raise InvalidConfig(told)
        if tls == "verify" and address.startswith(_CLEAR):
            raise InvalidConfig(f"{name}: http:// cannot be combined with `tls: verify`")


def cautions(settings: Config) -> tuple[str, ...]:
    """Warn about a credential that is never sent, or is sent unencrypted without `tls: off`."""
    if not settings.has("credential"):
        return ()
    if not settings.has("auth"):
        told = (
            "has a credential that is never sent; set `auth` on the connection, such as "
            "{type: bearer}"
        )
        return (told,)
    if settings.has("tls"):
        return ()
    addresses = [settings.optional_text(name) or "" for name in _FIELDS]
    if not any(one.startswith(_CLEAR) and trust.leaves(one) for one in addresses):
        return ()
    return (
        ("sends its credential in clear text; use https://, or set `tls: off` if that is intended"),
    )
