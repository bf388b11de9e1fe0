"""OIDC settings are validated, and names and groups are read from claims."""

import pytest
from pydantic import ValidationError

from molecule.model.errors import Unauthenticated
from molecule.model.settings.oidc_settings import OidcSettings
from molecule.node.access.oidc.claims import identity_of


def settings(**changes):
    return OidcSettings(**{"issuer": "https://id.example.com", "client_id": "m", **changes})


@pytest.mark.parametrize(
    ("claim", "claims", "groups"),
    [
        ("groups", {"groups": ["b", "a", "b", 7]}, ("a", "b")),
        ("groups", {"groups": "a"}, ("a",)),
        ("groups", {}, ()),
        ("realm_access.roles", {"realm_access": {"roles": ["a"]}}, ("a",)),
        ("realm_access.roles", {"realm_access": "a"}, ()),
        ("https://example.com/groups", {"https://example.com/groups": ["a"]}, ("a",)),
    ],
)
def test_groups(claim, claims, groups):
    assert identity_of({"sub": "anna", **claims}, settings(groups_claim=claim)).groups == groups


@pytest.mark.parametrize(
    "claims",
    [{"sub": "a"}, {"email": ""}, {"email": "a\nb"}, {"email": "a@b", "email_verified": False}],
)
def test_an_unusable_name_is_refused(claims):
    with pytest.raises(Unauthenticated):
        identity_of(claims, settings(username_claim="email"))


@pytest.mark.parametrize(
    "changes",
    [
        {"issuer": "http://id.example.com"},
        {"public_url": "https://molecule.example.com/console"},
        {"public_url": "http://molecule.example.com"},
        {"client_secret": "the secret itself"},
        {"algorithms": ["HS256"]},
        {"algorithms": []},
        {"scopes": "email"},
    ],
)
def test_unsafe_settings_are_refused(changes):
    with pytest.raises(ValidationError, match=next(iter(changes))):
        settings(**changes)
