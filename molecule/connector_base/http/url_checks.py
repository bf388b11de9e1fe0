"""Validate the URLs of an `http` connection and warn about an unused credential."""

import re
from typing import Final
from urllib.parse import parse_qs

from molecule.component.config import Config
from molecule.connector_base.support import proxies
from molecule.model.errors import InvalidConfig

_URL: Final = re.compile(r"https?://[^/\s@?#]+(/[^\s?#]*)?")
_FIELDS: Final = ("base_url", "token_url")
_SECRET_PARAMETERS: Final = frozenset(
    {"assertion", "client_assertion", "client_secret", "password", "refresh_token"}
)
"""The parameters in which OAuth2 sends a secret."""
_PLAIN_SCHEME: Final = "http://"


def check(settings: Config) -> None:
    """Raise `InvalidConfig` for a URL that is malformed, has a secret or violates `tls`."""
    proxies.check(settings)
    if settings.has("ca") and settings.has("ca_file"):
        raise InvalidConfig("ca_file: is the former name of ca; set only ca")
    tls = settings.optional_text("tls")
    for name in _FIELDS:
        address = settings.optional_text(name)
        if address is None:
            continue
        if name == "token_url":
            check_token_url(address)
        elif not _URL.fullmatch(address.rstrip("/")):
            message = f"{name}: must be http(s)://host[:port][/prefix], without credentials"
            if "?" in address:
                message += " or a query string; set parameters in the step's `query`"
            raise InvalidConfig(message)
        if tls == "verify" and address.startswith(_PLAIN_SCHEME):
            raise InvalidConfig(f"{name}: http:// cannot be combined with `tls: verify`")


def check_token_url(url: str) -> None:
    """Raise `InvalidConfig` if the URL of a token endpoint is malformed or holds a secret."""
    address, _, query = url.partition("?")
    if not _URL.fullmatch(address) or re.search(r"[\s#]", query):
        raise InvalidConfig(
            "token_url: must be http(s)://host[:port][/path][?query], without credentials"
        )
    if secrets := _SECRET_PARAMETERS.intersection(map(str.lower, parse_qs(query))):
        raise InvalidConfig(
            f"token_url: the query has the secret {min(secrets)}; remove it, and store the secret "
            "as a credential"
        )


def cautions(settings: Config) -> tuple[str, ...]:
    """Warn about a credential that is never sent."""
    if settings.has("auth") or not (settings.has("credential") or settings.has("refresh_token")):
        return ()
    return (
        "has a credential that is never sent; set `auth` on the connection, such as {type: bearer}",
    )
