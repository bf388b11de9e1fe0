"""A field is known only by its current name, so a file with a former one gets an error."""

import jsonschema
import pytest
import yaml

from molecule import sdk
from molecule.connector_base.http.authentication.settings import read_auth
from molecule.definition.authoring.process_schema import process_schema
from molecule.definition.package import build
from molecule.sdk import testing
from tests.components.builders import REGISTRY
from tests.components.faults import faults_of

BODY = "[{id: x, type: stop}]"


@pytest.mark.parametrize(
    ("step", "old", "new", "text", "value"),
    [
        (f"type: foreach, steps: {BODY}", "at_once", "concurrency", "3", 3),
        (f"type: foreach, steps: {BODY}", "hand_on", "pass_output", "false", False),
        (f"type: guard, name: g, body: {BODY}", "at_once", "concurrency", "3", 3),
        ("type: dedup, key: id", "under_way", "in_progress", "fail", "fail"),
        ("type: data.charset, write: ascii", "lacking", "on_unmappable", "replace", "replace"),
        ("type: data.hash", "written", "encoding", "base64", "base64"),
        ("type: redis.publish, connection: r, stream: s", "remember", "dedup_ttl", "5s", 5_000),
    ],
)
def test_a_step_refuses_a_former_name(step, old, new, text, value):
    assert testing.make_step(f"{{{step}, {new}: {text}}}").config.anything(new) == value
    faults = faults_of(f"{{id: it, {step}, {old}: {text}}}")
    assert any(f"unknown field {old}" in fault for fault in faults)


def test_dedup_refuses_the_former_choice():
    (fault,) = faults_of("{id: it, type: dedup, key: id, duplicate: tell}")
    assert "report" in fault


def test_http_auth_refuses_the_former_name():
    auth = {"type": "hmac", "signature": "x-s"}
    assert read_auth({**auth, "encoding": "base64"}, has_credential=True)["encoding"] == "base64"
    with pytest.raises(sdk.InvalidConfig, match="unknown field written"):
        read_auth({**auth, "written": "hex"}, has_credential=True)


@pytest.mark.parametrize(
    ("connection", "override", "name"),
    [("at_once: 7", "", "at_once"), ("", "written: hex", "written")],
)
def test_a_connection_refuses_a_former_name_with_a_hint(connection, override, name):
    step = "{id: it, type: data.sign, connection: k}"
    files = {
        "processes/p.yaml": f"{{molecule: 2, process: p, steps: [{step}]}}",
        "connections/k.yaml": f"{{connection: k, connector: data, {connection}}}",
        "environments/dev.yaml": (
            f"{{environment: dev, connections: {{k: {{credential: 'env:K', {override}}}}}}}"
        ),
    }
    built = build({path: text.encode() for path, text in files.items()}, "dev", REGISTRY)
    (finding,) = built.findings
    assert finding.what == f"unknown field {name}"
    assert finding.hint


def test_the_editor_schema_offers_only_the_auth_values_that_lint_accepts():
    schema = jsonschema.Draft7Validator(process_schema(REGISTRY))
    for auth in ("token", "none", "mtls", "oidc", "saml"):
        trigger = f"{{type: http.listen, path: /a, auth: {auth}}}"
        text = f"{{molecule: 2, process: p, trigger: {trigger}, steps: {BODY}}}"
        assert schema.is_valid(yaml.safe_load(text)) == (auth != "saml")
