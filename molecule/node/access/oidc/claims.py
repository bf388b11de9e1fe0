"""Read a user's name and groups from verified OIDC claims."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from molecule.model.errors import Unauthenticated
from molecule.model.settings.oidc_settings import OidcSettings

_NAME_LENGTH_MAX: Final = 255


@dataclass(frozen=True, slots=True)
class OidcIdentity:
    """A user or service for which the provider vouches."""

    name: str
    groups: tuple[str, ...]


def identity_of(claims: Mapping[str, Any], settings: OidcSettings) -> OidcIdentity:
    """Return the identity in the claims. Raises `Unauthenticated` if there is no usable name."""
    name = find_claim(claims, settings.username_claim)
    if not isinstance(name, str) or not 0 < len(name) <= _NAME_LENGTH_MAX or not name.isprintable():
        raise Unauthenticated(
            f"the identity provider sent no usable `{settings.username_claim}` claim; check "
            "`oidc.username_claim` and `oidc.scopes`"
        )
    if settings.username_claim == "email" and claims.get("email_verified") in (False, "false"):
        raise Unauthenticated(f"the identity provider has not verified the address {name}")
    groups = find_claim(claims, settings.groups_claim)
    listed = groups if isinstance(groups, list) else [groups]
    return OidcIdentity(name, tuple(sorted({each for each in listed if isinstance(each, str)})))


def find_claim(claims: Mapping[str, Any], name: str) -> Any:
    """Return the claim with exactly this name, or else the one at this dotted path, or None."""
    if name in claims:
        return claims[name]
    value: Any = claims
    for part in name.split("."):
        value = value.get(part) if isinstance(value, Mapping) else None
    return value
