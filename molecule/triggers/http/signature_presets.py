"""The signature schemes of well-known webhook senders."""

from collections.abc import Mapping
from typing import Final

from molecule.component.hmac_signatures import Signature

PRESETS: Final[Mapping[str, Signature]] = {
    "stripe": Signature(
        "stripe-signature", prefix="v1=", timestamp="stripe-signature", timestamp_prefix="t="
    ),
    "github": Signature("x-hub-signature-256", prefix="sha256="),
    "shopify": Signature("x-shopify-hmac-sha256", encoding="base64"),
    "slack": Signature(
        "x-slack-signature",
        prefix="v0=",
        timestamp="x-slack-request-timestamp",
        signed="v0:{:timestamp}:{body}",
    ),
    "hubspot": Signature(
        "x-hubspot-signature-v3",
        encoding="base64",
        timestamp="x-hubspot-request-timestamp",
        signed="{:method}{:url}{body}{:timestamp}",
        decoded_in_url=":/?@!$'()*,;",
    ),
}
