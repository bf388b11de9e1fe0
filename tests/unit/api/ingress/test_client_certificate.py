"""A listener's caller is named by a verified client certificate."""

import pytest

from molecule.api.ingress.client_certificate import caller_name
from molecule.model.errors import Unauthenticated

WORKLOAD = "spiffe://example.com/ns/shop/sa/orders"


def certificate(*common_names, uri=None):
    return {
        "subject": ((("organizationName", "Shop"),), *((("commonName", n),) for n in common_names)),
        "subjectAltName": (("IP Address", "192.0.2.1"), *([("URI", uri)] if uri else [])),
        "notAfter": "Jan  2 00:00:00 1970 GMT",
    }


def test_the_common_name_takes_precedence_over_alternative_names():
    assert caller_name(certificate("shop", uri=WORKLOAD), now_s=0) == "shop"
    assert caller_name(certificate(uri=WORKLOAD), now_s=0) == WORKLOAD


@pytest.mark.parametrize(
    ("presented", "now_s", "reason"),
    [
        (None, 0, "requires a TLS client certificate"),
        (certificate("shop"), 86_401, "expired"),
        (certificate("shop", uri="spiffe://local/node/n1"), 0, "cluster node"),
        (certificate(), 0, "exactly one common name"),
        (certificate("shop", "bank"), 0, "exactly one common name"),
    ],
)
def test_an_unusable_certificate_is_refused(presented, now_s, reason):
    with pytest.raises(Unauthenticated, match=reason):
        caller_name(presented, now_s=now_s)
