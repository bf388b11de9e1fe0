"""The signature presets of `http.listen`, against requests signed as each vendor signs them."""

import base64
import hmac

import pytest

from molecule.component.http.hmac_signatures import Signature
from molecule.component.http.listener_protocols import RawRequest
from molecule.connectors.http.listener.caller_auth import PRESETS
from molecule.model.errors import InvalidConfig, Unauthenticated

KEY, NOW_S, BODY = b"whsec_key", 1_767_225_600, b'{\n  "id": "evt_1"\n}'


def digest(content, key=KEY):
    return hmac.digest(key, content, "sha256")


def stripe(body=BODY, key=KEY):
    return digest(b"%d.%b" % (NOW_S, body), key).hex()


def hubspot(url):
    content = b"POST%b%b%d000" % (url.encode(), BODY, NOW_S)
    return {
        "x-hubspot-signature-v3": base64.b64encode(digest(content)).decode(),
        "x-hubspot-request-timestamp": f"{NOW_S}000",
        "host": "node:8443",
        ":method": "POST",
        ":path": "/in/prod/crm?to=a%40b.c%20d",
    }


HEADERS = {
    "stripe": {"stripe-signature": f"t={NOW_S},v1={stripe()},v0=00"},
    "github": {"x-hub-signature-256": f"sha256={digest(BODY).hex()}"},
    "shopify": {"x-shopify-hmac-sha256": base64.b64encode(digest(BODY)).decode()},
    "woocommerce": {"x-wc-webhook-signature": base64.b64encode(digest(BODY)).decode()},
    "slack": {
        "x-slack-signature": "v0=" + digest(b"v0:%d:%b" % (NOW_S, BODY)).hex(),
        "x-slack-request-timestamp": str(NOW_S),
    },
    "hubspot": hubspot("https://node:8443/in/prod/crm?to=a@b.c%20d"),
}


def check(preset, headers, body=BODY, *, age_s=0, public_url=""):
    request = RawRequest(headers, body, public_url)
    PRESETS[preset].check(request, [KEY], now_ms=(NOW_S + age_s) * 1000, tolerance_ms=300_000)


@pytest.mark.parametrize("preset", PRESETS)
def test_only_the_signed_body_is_accepted(preset):
    check(preset, HEADERS[preset])
    with pytest.raises(Unauthenticated, match="does not match"):
        check(preset, HEADERS[preset], BODY + b" ")


@pytest.mark.parametrize("preset", ["stripe", "slack", "hubspot"])
def test_an_old_request_is_rejected(preset):
    check(preset, HEADERS[preset], age_s=300)
    with pytest.raises(Unauthenticated, match="too far from the current time"):
        check(preset, HEADERS[preset], age_s=301)


def test_stripe_sends_one_signature_per_secret_during_rotation():
    check("stripe", {"stripe-signature": f"t={NOW_S},v1={stripe(key=b'old')},v1={stripe()}"})


@pytest.mark.parametrize(
    "header", [f"t={NOW_S},v0={stripe()}", f"t={NOW_S + 1},v1={stripe()}", f"v1={stripe()}", ""]
)
def test_stripe_needs_a_v1_signature_over_its_own_timestamp(header):
    with pytest.raises(Unauthenticated):
        check("stripe", {"stripe-signature": header})


def test_hubspot_signs_the_url_in_front_of_a_reverse_proxy():
    headers = hubspot("https://example.com/hooks/crm?to=a@b.c%20d")
    check("hubspot", headers, public_url="https://example.com/hooks")
    with pytest.raises(Unauthenticated, match="public_url"):
        check("hubspot", headers)


def test_an_outgoing_signature_can_share_its_header_with_the_timestamp():
    scheme = Signature("x-signature", prefix="v1=", timestamp_prefix="t=")
    headers = scheme.headers(RawRequest({}, BODY), KEY, now_s=NOW_S)
    assert headers == {"x-signature": f"t={NOW_S},v1={stripe()}"}


def test_a_shared_header_needs_a_timestamp_prefix():
    with pytest.raises(InvalidConfig, match="timestamp_prefix is missing"):
        Signature("x-signature", timestamp="x-signature")
