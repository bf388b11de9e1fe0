"""The OIDC client against scripted imitations of hosted providers."""

import time

import pytest
from joserfc import jwk, jwt

from molecule.model.errors import Forbidden, IdentityProviderUnavailable, Unauthenticated
from molecule.model.settings.oidc_settings import OidcSettings
from molecule.node.access.oidc.claims import OidcIdentity
from molecule.node.access.oidc.client import OidcClient
from molecule.node.access.oidc.provider_http import ProviderHttp

ISSUER = "https://id.example.com"
KEY = jwk.ECKey.generate_key("P-256", auto_kid=True)
OVERAGE = {"_claim_names": {"groups": "src1"}, "_claim_sources": {"src1": {"endpoint": "unused"}}}
DEVICE = {"device_code": "d", "user_code": "u", "expires_in": 9, "verification_url": "https://v"}


def token(**claims):
    claims = {"iss": ISSUER, "aud": "m", "sub": "anna", "exp": time.time() + 3600, **claims}
    return jwt.encode({"alg": "ES256", "kid": KEY.kid}, claims, KEY)


def client(**settings):
    return OidcClient(OidcSettings(issuer=ISSUER, client_id="m", client_secret="env:S", **settings))


@pytest.fixture
def routes(monkeypatch):
    """Map each URL to a response, or to a function of the request."""
    routes = {
        f"{ISSUER}/.well-known/openid-configuration": {
            "issuer": ISSUER,
            "jwks_uri": f"{ISSUER}/keys",
            "token_endpoint": f"{ISSUER}/token",
            "device_authorization_endpoint": f"{ISSUER}/device",
            "userinfo_endpoint": "https://graph.example.com/oidc/userinfo",
        },
        f"{ISSUER}/keys": {"keys": [KEY.as_dict(private=False)]},
        "https://graph.example.com/oidc/userinfo": {"sub": "anna"},
    }

    def send(_http, _method, url, **request):
        return routes[url](**request) if callable(routes[url]) else routes[url]

    monkeypatch.setenv("S", "secret")
    monkeypatch.setattr(ProviderHttp, "_send", send)
    return routes


def okta(data, auth=None):
    if auth and "client_id" in data:
        return {"error": "invalid_request", "error_description": "multiple client credentials"}
    if (auth or (data["client_id"], data["client_secret"])) != ("m", "secret"):
        return {"error": "invalid_client"}
    return {"id_token": token(groups=[])}


@pytest.mark.parametrize("settings", [{}, {"client_auth": "header"}, {"client_auth": "form"}])
async def test_okta_gets_one_client_credential(routes, monkeypatch, settings):
    routes[f"{ISSUER}/token"] = okta
    assert await client(**settings).poll_device_flow("d") == OidcIdentity("anna", ())
    monkeypatch.setenv("S", "wrong")
    with pytest.raises(IdentityProviderUnavailable, match="invalid_client"):
        await client(**settings).poll_device_flow("d")


async def test_the_secret_can_be_sent_in_the_form(routes):
    routes[f"{ISSUER}/token"] = lambda data: okta(data)  # noqa: PLW0108 - refuses `auth`
    assert await client(client_auth="form").poll_device_flow("d") == OidcIdentity("anna", ())


async def test_google_gets_its_client_id_and_names_the_url_differently(routes):
    routes[f"{ISSUER}/device"] = lambda data, **_: (
        DEVICE if "client_id" in data else {"error": "invalid_request"}
    )
    assert (await client().start_device_flow())["url"] == "https://v"


async def test_groups_that_entra_leaves_out_are_fetched(routes):
    def member_groups(headers, json):
        assert (headers["authorization"], json) == ("Bearer t", {"securityEnabledOnly": True})
        return {"value": ["b", "a"]}

    routes[f"{ISSUER}/token"] = {"id_token": token(**OVERAGE), "access_token": "t"}
    routes["https://graph.example.com/v1.0/me/getMemberGroups"] = member_groups
    assert await client().poll_device_flow("d") == OidcIdentity("anna", ("a", "b"))


@pytest.mark.parametrize("marker", [OVERAGE, {"hasgroups": True}])
@pytest.mark.parametrize("reply", [{"error": {"code": "Denied"}}, {"value": ["g"] * 2000}])
async def test_groups_that_stay_unknown_are_reported(routes, marker, reply):
    routes[f"{ISSUER}/token"] = {"id_token": token(**marker), "access_token": "t"}
    routes["https://graph.example.com/v1.0/me/getMemberGroups"] = reply
    with pytest.raises(Forbidden, match="anna has too many groups"):
        await client().poll_device_flow("d")
    with pytest.raises(Forbidden, match="anna has too many groups"):
        await client().identify_bearer(token(**marker))
    with_roles = token(**marker, roles=["r"])
    assert (await client(groups_claim="roles").identify_bearer(with_roles)).groups == ("r",)


@pytest.mark.usefixtures("routes")
@pytest.mark.parametrize(
    "claims",
    [
        {"client_id": "shop"},
        {"cid": "shop"},
        {"idtyp": "app"},
        {"oid": "shop", "azp": "app"},
        {"gty": "client-credentials"},
        {"azp": "App", "preferred_username": "service-account-app", "email_verified": False},
    ],
)
async def test_a_service_without_the_username_claim_is_named_by_its_subject(claims):
    sent = token(sub="shop", groups=["partners"], **claims)
    identity = await client(username_claim="email").identify_bearer(sent)
    assert identity == OidcIdentity("shop", ("partners",))


@pytest.mark.usefixtures("routes")
async def test_a_person_never_gets_a_second_name():
    with pytest.raises(Unauthenticated, match="no usable `email` claim"):
        await client(username_claim="email").identify_bearer(token(client_id="shop", azp="shop"))
