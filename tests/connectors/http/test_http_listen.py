"""`http.listen`: what its configuration refuses, and which requests it admits."""

import base64
import hmac

import pytest

from molecule.component.http.listener_protocols import ListeningTrigger, RawRequest
from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.definition.process.model import ProcessDefinition
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.errors import StepError, Unauthenticated
from molecule.model.naming import http_path
from molecule.model.naming.ids import DocumentId
from tests.unit.definition.builders import assert_valid, format_findings, parse


def a_process(trigger: str) -> str:
    head = f"molecule: 2\nprocess: p\ntrigger: {{type: http.listen, {trigger}}}\n"
    return f"{head}steps: [{{id: s, type: stop}}]\n"


def a_definition(trigger: str) -> ProcessDefinition:
    return assert_valid(parse(a_process(trigger)))


def admitted(trigger: str, value: object, facts: dict[str, object]) -> str:
    component = a_definition(trigger).trigger.component
    assert isinstance(component, ListeningTrigger)
    document = Document(DocumentId("0"), value, properties={TRIGGER_PROPERTY: facts})
    return component.admit(document, Names(trigger=facts))


def test_defaults_are_a_token_and_a_waiting_caller() -> None:
    listening = a_definition("path: /a").trigger.listening
    assert listening is not None
    assert (listening.method, listening.auth, listening.reply) == ("POST", "token", "result")
    assert not listening.checked


@pytest.mark.parametrize(
    ("trigger", "what"),
    [
        ("path: orders", "must start with /"),
        ("path: /a/../b", "is not a valid path segment"),
        ("path: '/{a}/{a}'", "must have a unique name"),
        ("path: /a, auth: saml", "must be one of token, none, hmac, basic, oidc, mtls, "),
        ("path: /a, rate: 5", "must be a mapping such as"),
        ("path: /a, rate: {per: 1s}", "needs limit"),
        ("path: /a, rate: {limit: 0}", "rate.limit: must be"),
        ("path: /a, rate: {each: 5, per: 2h}", "rate.per: must be"),
        ("path: /a, rate: {burst: 5}", "unknown field burst"),
        ("path: /a, timeout: 2h", "timeout"),
        ("path: /a, max_body: 0", "must be from 1"),
        ("path: /a, method: TRACE", "must be one of"),
        ("path: /a, schema: {type: 7}", "JSON Schema"),
        ("reply: result", "path is missing"),
        ("path: /a, auth: hmac, signature: x-s", "connection is missing"),
        ("path: /a, auth: hmac, connection: key", "signature is missing"),
        ("path: /a, auth: basic, connection: key", "needs a user name"),
        ("path: /a, auth: basic, connection: key, user: 'a:b'", "without a colon"),
        ("path: /a, signature: x-s", "no effect with auth: token"),
        ("path: /a, auth: basic, connection: key, user: a, prefix: x", "no effect with"),
    ],
)
def test_invalid_listener_settings_are_refused(trigger: str, what: str) -> None:
    assert what in "\n".join(format_findings(parse(a_process(trigger)).findings))


def test_key_comes_from_a_header_or_the_body() -> None:
    facts: dict[str, object] = {"headers": {"x-event": "e7"}}
    assert admitted("path: /a, dedup: $trigger.headers.`x-event`", {}, facts) == "e7"
    assert admitted("path: /a, dedup: no", {"no": 5}, facts) == "5"


def test_request_without_its_key_is_refused() -> None:
    with pytest.raises(StepError, match="dedup"):
        admitted("path: /a, dedup: no", {}, {})


def test_body_that_does_not_fit_is_refused_with_its_faults() -> None:
    schema = "schema: {type: object, required: [qty]}"
    assert admitted(f"path: /a, {schema}", {"qty": 1}, {}) == ""
    with pytest.raises(StepError, match="qty"):
        admitted(f"path: /a, {schema}", {}, {})


def knows(trigger: str, headers: dict[str, str], body: bytes = b"{}") -> bool:
    component = a_definition(trigger).trigger.component
    assert isinstance(component, ListeningTrigger)
    try:
        component.check_caller(RawRequest(headers, body), [b"new", b"p:w"], now_ms=0)
    except Unauthenticated:
        return False
    return True


def basic(pair: str, scheme: str = "Basic") -> dict[str, str]:
    return {"authorization": f"{scheme} {base64.b64encode(pair.encode()).decode()}"}


@pytest.mark.parametrize(
    ("headers", "right"),
    [
        (basic("shop:p:w"), True),
        (basic("shop:new", "basic"), True),
        (basic("shop:p"), False),
        (basic("other:new"), False),
        (basic("shop:new", "Bearer"), False),
        ({"authorization": "Basic \u00fc"}, False),
        ({}, False),
    ],
)
def test_a_caller_is_known_by_name_and_password(headers: dict[str, str], right: bool) -> None:
    assert knows("path: /a, auth: basic, connection: key, user: shop", headers) == right


def test_a_caller_is_known_by_the_signature_of_the_bytes() -> None:
    trigger = "path: /a, auth: hmac, connection: key, signature: X-Signature"
    headers = {"x-signature": hmac.digest(b"new", b'{"a": 1}', "sha256").hex()}
    assert knows(trigger, headers, b'{"a": 1}')
    assert not knows(trigger, headers, b'{"a":1}')


def test_a_listener_that_needs_a_token_asks_for_no_key() -> None:
    assert knows("path: /a", {})
    assert a_definition("path: /a").trigger.connection is None


def test_match_gives_the_parameters_and_takes_no_empty_ones() -> None:
    assert http_path.match("/o/{id}", ["o", "7"]) == {"id": "7"}
    assert http_path.match("/o/{id}", ["o", ""]) is None
    assert http_path.match("/o/{id}", ["o", "7", "8"]) is None
    assert http_path.canonical_form("/o/{id}") == http_path.canonical_form("/o/{order}")
