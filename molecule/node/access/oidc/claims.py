"""Read a user's name and groups from verified OIDC claims."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from molecule.model.errors import Forbidden, Unauthenticated
from molecule.model.settings.oidc_settings import OidcSettings

_NAME_LENGTH_MAX: Final = 255


@dataclass(frozen=True, slots=True)
class OidcIdentity:
    """A user or service for which the provider vouches."""

    name: str
    groups: tuple[str, ...]


def identity_of(claims: Mapping[str, Any], settings: OidcSettings) -> OidcIdentity:
    """Return the identity in the claims.

    Raises `Unauthenticated` if there is no usable name, and `Forbidden` if the groups are unknown.
    """
    name = find_claim(claims, settings.username_claim)
    # A person must not fall back to `sub`: with two names, they could approve their own request.
    is_named_by_subject = name is None and _is_service(claims)
    if is_named_by_subject:
        name = claims.get("sub")
    if not isinstance(name, str) or not 0 < len(name) <= _NAME_LENGTH_MAX or not name.isprintable():
        raise Unauthenticated(
            f"the identity provider sent no usable `{settings.username_claim}` claim; check "
            "`oidc.username_claim` and `oidc.scopes`"
        )
    is_address = settings.username_claim == "email" and not is_named_by_subject
    if is_address and claims.get("email_verified") in (False, "false"):
        raise Unauthenticated(f"the identity provider has not verified the address {name}")
    if omits_groups(claims, settings):
        # Continuing without groups would also escape the rules that exclude a group.
        raise Forbidden(
            f"{name} has too many groups for the identity provider to put into a token; have it "
            "send only the groups that are assigned to this application. For sign-ins through "
            "Microsoft Entra ID, you can instead add User.Read to `oidc.scopes`",
            refused_user=f"user:{name}",
        )
    groups = find_claim(claims, settings.groups_claim)
    listed = groups if isinstance(groups, list) else [groups]
    return OidcIdentity(name, tuple(sorted({each for each in listed if isinstance(each, str)})))


def omits_groups(claims: Mapping[str, Any], settings: OidcSettings) -> bool:
    """Return whether the provider reports that there are groups, but does not list them."""
    name, elsewhere = settings.groups_claim, claims.get("_claim_names")
    if find_claim(claims, name) is not None:
        return False
    is_distributed = isinstance(elsewhere, Mapping) and name in elsewhere
    return is_distributed or (name == "groups" and claims.get("hasgroups") in (True, "true"))


def _is_service(claims: Mapping[str, Any]) -> bool:
    """Return whether a token comes from the client credentials grant."""
    client = (
        claims.get("client_id") or claims.get("cid") or claims.get("azp") or claims.get("appid")
    )
    subject = claims.get("sub")
    return (
        subject == client  # RFC 9068, section 2.2
        or claims.get("idtyp") == "app"  # Entra ID, if the optional claim is enabled
        or (subject == claims.get("oid") and client is not None and "scp" not in claims)  # Entra ID
        or claims.get("gty") == "client-credentials"  # Auth0
        or claims.get("preferred_username") == f"service-account-{client}".lower()  # Keycloak
    )


def find_claim(claims: Mapping[str, Any], name: str) -> Any:
    """Return the claim with exactly this name, or else the one at this dotted path, or None."""
    if name in claims:
        return claims[name]
    value: Any = claims
    for part in name.split("."):
        value = value.get(part) if isinstance(value, Mapping) else None
    return value
