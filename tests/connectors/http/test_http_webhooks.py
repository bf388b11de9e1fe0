"""Handshakes, pings, shared tokens and record versions of `http.listen`."""

import hmac
import json

import pytest

from molecule.component.http.http_response import Answer
from molecule.component.http.listener_protocols import RawRequest
from molecule.config import Limits
from molecule.definition.process.parser import parse_process
from molecule.model.errors import Unauthenticated
from tests.fakes.loads import _registry

KEY = b"the-key"
SIGNED = "auth: hmac, signature: x-signature, connection: key"
SHARED = "auth: shared_token, token_in: body.value.clientState, connection: key"
IN_AUTHORIZATION = "auth: shared_token, token_in: headers.Authorization, connection: key"
CHALLENGED = f"{SIGNED}, handshake: {{match: {{body.type: check}}, echo: body.challenge}}"
OPEN = f"{SHARED}, handshake: {{echo: query.validationToken, authenticate: false}}"
PUT = "type: http.request, connection: crm, method: PUT, path: '/orders/${id}'"


def parse(settings, step="type: log, message: m"):
    text = (
        f"molecule: 2\nprocess: p\nsteps: [{{id: s, {step}}}]\n"
        f"trigger: {{type: http.listen, path: /a, reply: accepted, {settings}}}"
    )
    return parse_process(text.encode(), "p.yaml", _registry(), Limits())


def outcome(settings, body=None, *, key=b"", query="", **headers):
    """Return "starts", "refused", "ping", or the response to a handshake."""
    content = body if isinstance(body, bytes) else json.dumps(body).encode()
    headers[":path"] = f"/in/dev/a?{query}"
    if key:
        headers["x-signature"] = hmac.digest(key, content, "sha256").hex()
    trigger = parse(settings).definition.trigger.component
    try:
        trigger.check_caller(RawRequest(headers, content), [b"newer", KEY], now_ms=0)
    except Unauthenticated as error:
        return error.facts.get("answer") or ("ping" if "ping" in error.facts else "refused")
    return "starts"


def test_a_signed_challenge_is_answered_only_with_the_right_key():
    challenge = {"type": "check", "challenge": "c1"}
    assert outcome(CHALLENGED, challenge, key=KEY) == Answer(200, (), b"c1")
    assert outcome(CHALLENGED, challenge, key=b"other") == "refused"
    assert outcome(CHALLENGED, challenge) == "refused"
    assert outcome(CHALLENGED, challenge | {"type": "event"}, key=KEY) == "starts"


def test_a_handshake_may_be_an_empty_list_of_events():
    settings = f"{SIGNED}, handshake: {{match: {{body.events: []}}}}"
    assert outcome(settings, {"events": []}, key=KEY) == Answer(200, (), b"")
    for event in ({"events": [{"id": 1}]}, {}, [], b"not JSON"):
        assert outcome(settings, event, key=KEY) == "starts"


def test_a_challenge_without_credentials_is_decoded_and_bounded():
    assert outcome(OPEN, b"", query="validationToken=a+b%3A") == Answer(200, (), b"a b:")
    for token in ("", "a%0Ab", "a" * 513):
        assert outcome(OPEN, b"", query=f"validationToken={token}") == "refused"


def test_a_challenge_may_return_in_a_header():
    settings = f"{SIGNED}, handshake: {{echo: headers.Hook, header: X-Hook, authenticate: false}}"
    assert outcome(settings, hook="h") == Answer(200, (("x-hook", "h"),), b"")


@pytest.mark.parametrize(
    ("tokens", "expected"),
    [
        (["the-key", "newer"], "starts"),
        (["the-key", "wrong"], "refused"),
        (["the-key", None], "refused"),
        ([["the-key"]], "refused"),
        ([""], "refused"),
        ([], "refused"),
    ],
)
def test_each_event_must_have_the_shared_token(tokens, expected):
    body = json.dumps({"value": [{"clientState": token} for token in tokens]})
    assert outcome(SHARED, body.encode()) == outcome(SHARED, body.encode("utf-8-sig")) == expected


def test_a_shared_token_may_be_in_a_header_the_query_or_a_form():
    settings = "auth: shared_token, connection: key, token_in: "
    header = f"{settings}headers.Authorization, prefix: 'Bearer '"
    assert outcome(header, authorization="Bearer the-key") == "starts"
    assert outcome(header, authorization="the-key") == "refused"
    assert outcome(f"{settings}query.code", query="code=the-key") == "starts"
    form = {"content-type": "application/x-www-form-urlencoded"}
    assert outcome(f"{settings}body.token", b"token=the-key", **form) == "starts"


def test_only_a_request_without_credentials_is_a_ping():
    settings = f"{SIGNED}, ping: 'test=\\d+'"
    assert outcome(settings, b"test=7") == "ping"
    assert outcome(settings, b"test=7&more") == outcome(settings, b"test=7", key=b"x") == "refused"
    assert outcome(settings, b"test=7", key=KEY) == "starts"
    preset = "auth: hmac, connection: key, preset: "
    assert outcome(f"{preset}woocommerce", b"webhook_id=7") == "ping"
    assert outcome(f"{preset}github", b"webhook_id=7") == "refused"


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ("auth: none, handshake: {echo: query.a}", "has no effect with auth: none"),
        (f"{SIGNED}, handshake: {{}}", "needs `match` or `echo`"),
        (f"{SIGNED}, handshake: {{echo: challenge}}", "must be query.NAME"),
        (f"{SIGNED}, handshake: {{echo: query.a, header: date}}", "must be a header's name"),
        (f"{SIGNED}, handshake: {{match: {{query.a: 1}}}}", "in quotes"),
        (f"{SIGNED}, ping: '('", "not a regular expression"),
        ("auth: shared_token, connection: key", "token_in is missing"),
        (
            f"{IN_AUTHORIZATION}, prefix: 'Bearer ', via_hub: true",
            "a hub never passes a bearer token",
        ),
    ],
)
def test_invalid_settings_are_rejected(settings, message):
    assert message in str(parse(settings).findings[0])
