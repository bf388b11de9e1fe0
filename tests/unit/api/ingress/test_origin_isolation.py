"""A process cannot use the origin that its listener shares with the API."""

import pytest

from molecule.api.middleware.session_cookie import COOKIE, CSRF_HEADER
from molecule.wire.v1.commands_pb2 import HttpAnswer, HttpHeader
from tests.unit.api.ingress.test_handler import a_listener

POLICY = "content-security-policy"
ORIGIN_WIDE = {
    "set-cookie": "theme=dark",
    "clear-site-data": '"cookies"',
    "alt-svc": 'h2=":1"',
    "nel": "{}",
    "report-to": "{}",
    "strict-transport-security": "max-age=0",
}


async def respond(http, node_client, headers, **table):
    node_client.resources["listeners"] = {"items": [a_listener()], **table}
    fields = [HttpHeader(name=name, value=value) for name, value in headers.items()]
    node_client.answer = HttpAnswer(status=200, headers=fields, body=b"<p>")
    response = await http.post("/in/dev/orders/7", json=1)
    assert response.text == "<p>"
    return response.headers


@pytest.mark.parametrize("table", [{"has_sign_in": True}, {}])
async def test_a_page_is_sandboxed_if_users_can_sign_in(http, node_client, table):
    own = "sandbox allow-scripts allow-same-origin"
    headers = await respond(http, node_client, {POLICY: own, "x-own": "1", **ORIGIN_WIDE}, **table)
    first, second = headers.get_list(POLICY)
    assert (first, second.split()[0], headers["x-own"]) == (own, "sandbox", "1")
    assert "allow-scripts" in second
    assert "allow-same-origin" not in second
    assert not ORIGIN_WIDE.items() & headers.items()


async def test_a_page_keeps_its_headers_if_nobody_can_sign_in(http, node_client):
    own = {POLICY: "default-src 'self'", **ORIGIN_WIDE}
    assert own.items() <= (await respond(http, node_client, own, has_sign_in=False)).items()


@pytest.mark.parametrize("cookie", [f"{COOKIE}=x", f"={COOKIE}=x", "__HOST-molecule-oidc=x"])
async def test_a_page_never_sets_an_api_cookie_or_widens_a_worker(http, node_client, cookie):
    own = {"set-cookie": cookie, "service-worker-allowed": "/"}
    headers = await respond(http, node_client, own, has_sign_in=False)
    assert not own.keys() & headers.keys()
    assert headers[POLICY] == "default-src 'none'; frame-ancestors 'none'"


async def test_the_session_does_not_reach_a_process_or_its_signature_check(http, node_client):
    node_client.resources["listeners"] = {"items": [a_listener(auth="hmac")]}
    cookies = f"{COOKIE}=session-marker; theme=dark"
    await http.post("/in/dev/orders/7", json=1, headers={"cookie": cookies, CSRF_HEADER: "c"})
    check, submission = (call.SerializeToString() for call in node_client.calls[-2:])
    assert b'"cookie":"theme=dark"' in check
    assert b"session-marker" not in check + submission
    assert CSRF_HEADER.encode() not in submission
