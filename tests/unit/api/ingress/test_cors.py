"""Pages of the origins in a listener's `cors` can call it and read its errors."""

import pytest

from molecule.wire.v1.commands_pb2 import HttpAnswer, HttpHeader
from tests.unit.api.ingress.test_handler import a_listener

SHOP, OTHER = "https://shop.example.com", "https://other.example.com"
ALLOW = "access-control-allow-origin"
URL = "/in/dev/orders/7"


@pytest.mark.parametrize(
    ("cors", "method", "expected"),
    [
        ([SHOP], "POST", (204, SHOP)),
        (["*"], "POST", (204, "*")),
        ([OTHER], "POST", (403, None)),
        ([SHOP], "DELETE", (405, None)),
        ([], "POST", (405, None)),
    ],
)
async def test_preflight(http, node_client, cors, method, expected):
    node_client.resources["listeners"] = {"items": [a_listener(cors=cors)]}
    asked = {
        "access-control-request-method": method,
        "access-control-request-headers": "authorization",
    }
    response = await http.options(URL, headers={"origin": SHOP, **asked})
    assert (response.status_code, response.headers.get(ALLOW)) == expected
    assert response.headers.get("access-control-allow-headers") == (expected[1] and "authorization")
    assert "SubmitRequest" not in [type(call).__name__ for call in node_client.calls]


@pytest.mark.parametrize(("body", "status"), [(b"1", 201), (b"{", 400), (b"1" * 200, 413)])
async def test_only_listed_origins_read_results_and_errors(http, node_client, body, status):
    node_client.resources["listeners"] = {"items": [a_listener(cors=[SHOP])]}
    node_client.answer = HttpAnswer(status=201, headers=[HttpHeader(name=ALLOW, value="*")])
    for origin, allowed in ((SHOP, SHOP), (OTHER, None)):
        headers = {"origin": origin, "content-type": "application/json"}
        response = await http.post(URL, content=body, headers=headers)
        assert (response.status_code, response.headers.get(ALLOW)) == (status, allowed)
        assert response.headers["vary"] == "Origin"
