"""Each renamed YAML field and Python name works under both its current and its former name."""

from typing import Any

import jsonschema
import pytest
import yaml

from molecule import sdk
from molecule.connector_base.http.authentication.settings import read_auth
from molecule.definition.authoring.process_schema import process_schema
from molecule.definition.package import build, open_package
from molecule.sdk import testing
from tests.components.builders import REGISTRY
from tests.components.faults import faults_of

BODY = "[{id: x, type: stop}]"
STEP_FIELDS = [
    # the rest of the step, former name, current name, value in YAML, value in the `Config`
    (f"type: foreach, steps: {BODY}", "at_once", "concurrency", "3", 3),
    (f"type: foreach, steps: {BODY}", "hand_on", "pass_output", "false", False),
    (f"type: guard, name: g, body: {BODY}", "at_once", "concurrency", "3", 3),
    ("type: dedup, key: id", "under_way", "in_progress", "fail", "fail"),
    ("type: data.charset, write: ascii", "lacking", "on_unmappable", "replace", "replace"),
    ("type: data.hash", "written", "encoding", "base64", "base64"),
    *(
        (f"type: data.{rest}, connection: k", "written", "encoding", "base64", "base64")
        for rest in ("sign", "verify, signature: s", "encrypt", "decrypt")
    ),
    ("type: redis.publish, connection: r, stream: s", "remember", "dedup_ttl", "5s", 5_000),
]
LISTEN = "type: http.listen, path: /a, auth: hmac, connection: k, signature: x-s"
SCHEMA = jsonschema.Draft7Validator(process_schema(REGISTRY))


def fits_editor_schema(step: str = "type: stop", trigger: str = "type: manual") -> bool:
    text = f"{{molecule: 2, process: p, trigger: {{{trigger}}}, steps: [{{id: it, {step}}}]}}"
    return bool(SCHEMA.is_valid(yaml.safe_load(text)))


@pytest.mark.parametrize(("step", "old", "new", "text", "value"), STEP_FIELDS)
def test_a_step_field_has_either_name_but_not_both(
    step: str, old: str, new: str, text: str, value: Any
) -> None:
    for name in (old, new):
        assert testing.make_step(f"{{{step}, {name}: {text}}}").config.anything(new) == value
        assert fits_editor_schema(f"{step}, {name}: {text}")
    faults = faults_of(f"{{id: it, {step}, {old}: {text}, {new}: {text}}}")
    assert any(f"{new} and its former name {old} are both set" in fault for fault in faults)


def test_an_error_names_the_field_as_written_and_suggests_only_current_names() -> None:
    (fault,) = faults_of(f"{{id: it, type: foreach, steps: {BODY}, at_once: 0}}")
    assert "steps[0].at_once: must be from 1" in fault
    (fault,) = faults_of(f"{{id: it, type: foreach, steps: {BODY}, at_onse: 2}}")
    assert "at_once" not in fault


@pytest.mark.parametrize("name", ["at_once", "concurrency"])
def test_the_concurrency_limit_of_a_guard(name: str) -> None:
    body = "[{id: x, type: http.request, connection: c}]"
    step = testing.make_step(f"{{type: guard, name: g, {name}: 3, body: {body}}}")
    assert step.paths["body"][0].guard.at_once == 3


@pytest.mark.parametrize("choice", ["tell", "report"])
def test_dedup_passes_on_duplicates(choice: str) -> None:
    step = f"type: dedup, key: id, duplicate: {choice}"
    assert testing.make_step(f"{{{step}}}").config.text("duplicate") == "report"
    assert fits_editor_schema(step)


@pytest.mark.parametrize("name", ["answers", "in_reply_to"])
def test_the_email_that_is_replied_to(name: str) -> None:
    step = (
        f"{{type: mail.send, connection: m, from: a@b.c, to: a@b.c, subject: s, text: t, "
        f"{name}: <1@b>}}"
    )
    template = testing.make_step(step).config.template("in_reply_to")
    assert template.text(testing.make_document({}), sdk.Names()) == "<1@b>"


@pytest.mark.parametrize("name", ["written", "encoding"])
def test_the_encoding_of_http_signatures(name: str) -> None:
    assert fits_editor_schema(trigger=f"{LISTEN}, {name}: base64")
    testing.make_trigger(f"{{{LISTEN}, {name}: base64}}")
    with pytest.raises(AssertionError, match=f"trigger.{name}: must be one of hex"):
        testing.make_trigger(f"{{{LISTEN}, {name}: octal}}")
    auth = {"type": "hmac", "signature": "x-s"}
    read = read_auth({**auth, name: "base64"}, has_credential=True)
    assert read == {**auth, "encoding": "base64"}


def test_http_auth_rejects_both_names() -> None:
    auth = {"type": "hmac", "signature": "x-s", "written": "hex", "encoding": "hex"}
    with pytest.raises(sdk.InvalidConfig, match="both set"):
        read_auth(auth, has_credential=True)


@pytest.mark.parametrize("auth", ["token", "none", "mtls", "oidc", "saml"])
def test_the_editor_schema_offers_only_the_auth_values_that_lint_accepts(auth: str) -> None:
    is_offered = fits_editor_schema(trigger=f"type: http.listen, path: /a, auth: {auth}")
    assert is_offered == (auth != "saml")


@pytest.mark.parametrize("name", ["refuses_by_503", "treat_503_as_definite"])
def test_a_503_is_definite(name: str) -> None:
    client = testing.make_client("http", f"{{base_url: 'https://a.example', {name}: true}}")
    assert client.treat_503_as_definite


def repository(connection: str, override: str = "") -> dict[str, bytes]:
    step = "{id: it, type: data.sign, connection: k}"
    files = {
        "processes/p.yaml": f"{{molecule: 2, process: p, steps: [{step}]}}",
        "connections/k.yaml": f"{{connection: k, connector: data, {connection}}}",
        "environments/dev.yaml": (
            f"{{environment: dev, connections: {{k: {{credential: 'env:K', {override}}}}}}}"
        ),
    }
    return {path: text.encode() for path, text in files.items()}


def connection_of(files: dict[str, bytes]) -> Any:
    built = build(files, "dev", REGISTRY)
    assert built.findings == ()
    process = open_package(built.versions[0].package, built.environment_settings, REGISTRY)
    return process.connections["k"]


@pytest.mark.parametrize("name", ["at_once", "concurrency"])
def test_the_concurrency_limit_of_a_connection(name: str) -> None:
    assert connection_of(repository(f"{name}: 7")).gate.at_once == 7


def test_a_connection_rejects_both_names() -> None:
    (finding,) = build(repository("at_once: 7, concurrency: 7"), "dev", REGISTRY).findings
    assert finding.what == "concurrency and its former name at_once are both set"


@pytest.mark.parametrize("shared", ["written", "encoding"])
@pytest.mark.parametrize("override", ["written", "encoding"])
def test_an_environment_overrides_a_setting_under_either_name(shared: str, override: str) -> None:
    options = f"options: {{{shared}: base64}}"
    assert connection_of(repository(options)).config.text("encoding") == "base64"
    assert connection_of(repository(options, f"{override}: hex")).config.text("encoding") == "hex"
