"""No connector sends a credential unprotected to another host unless one line says so.

The remote names are only parsed. Nothing connects to them.
"""

import json
import re

import pytest

from molecule.component.registry import built_in_components
from molecule.component.spec import FieldKind
from molecule.config import Limits
from molecule.definition import package, version_description
from molecule.definition.resources import environment_codec
from molecule.definition.resources.connection_and_environment_files import (
    read_connection,
    resolve_connection,
)
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import as_node, load

REGISTRY, LIMITS = built_in_components(), Limits()
SPECS = {name: each.spec for name, each in REGISTRY.connectors.items()}
WITH_SECRETS = sorted(
    name
    for name, spec in SPECS.items()
    if any(field.kind is FieldKind.CREDENTIAL for field in spec.fields.values())
)
NO_HOST = {"data", "edi", "pgp", "singer"}
BASIC = {"auth": {"type": "basic", "user": "u"}, "credential": "env:A"}
OAUTH2 = {"auth": {"type": "oauth2.client_credentials", "client": "c"}, "credential": "env:A"}
STORE = {"url": "s3://b/p", "endpoint": "http://s3.test", "access_key": "k", "credential": "env:A"}
SECRETS = {
    **dict.fromkeys(("as2", "fhir", "http", "odata"), BASIC),
    **dict.fromkeys(("delta", "object"), STORE),
    "iceberg": STORE | {"catalog": "https://catalog.test"},
    **{name: {"password": "env:A"} for name in ("amqp", "amqp1", "mqtt")},
    "hubspot": {"base_url": "http://crm.test"},
    "snowflake": {"url": "http://account.test"},
    "sql": {"url": "postgresql://u@db.test/d", "password": "env:A"},
}
"""What each example lacks to send a credential to a host that it names."""
NEGOTIATED = {
    **dict.fromkeys(("ftp", "kafka", "mail", "nats"), ("tls", "verify")),
    "smb": ("encryption", "required"),
    "sftp": ("known_hosts", None),
}
"""The connectors whose addresses do not select plain text, with their protective default."""


def example(type_):
    written = load(SPECS[type_].example.config.encode(), Findings("", limit=1), LIMITS).plain()
    return written | SECRETS.get(type_, {})


def replaced(settings, pattern, text):
    return json.loads(re.sub(pattern, text, json.dumps(settings)))


def errors(type_, settings, *, is_stored=False):
    findings = Findings("", limit=9, is_stored=is_stored)
    text = f"connection: c\nconnector: {type_}".encode()
    file = read_connection(text, findings, stem="c", file="", registry=REGISTRY, limits=LIMITS)
    resolve_connection(file, as_node(settings), findings, registry=REGISTRY, limits=LIMITS)
    return " ".join(finding.what for finding in findings.errors)


@pytest.mark.parametrize("type_", [name for name in WITH_SECRETS if name not in NO_HOST])
def test_every_connector_protects_its_credential_or_names_the_line(type_):
    if type_ in NEGOTIATED:
        name, default = NEGOTIATED[type_]
        field = SPECS[type_].fields[name]
        assert (field.default, field.required) == (default, default is None)
        return
    plain = replaced(example(type_), r'"(http|amqp|mqtt|mllp|redis)s://', r'"\1://')
    line = re.search(r"`tls: (off|prefer)`", errors(type_, plain))
    assert line, errors(type_, plain)
    assert errors(type_, plain | {"tls": line[1]}) == ""


@pytest.mark.parametrize("type_", [name for name in SPECS if "proxy" in SPECS[name].fields])
def test_a_proxy_password_needs_the_line_too(type_):
    safe = replaced(example(type_), '"http://', '"https://') | {"proxy_credential": "env:P"}
    plain = safe | {"proxy": "http://u@proxy.test:3128"}
    assert "proxy_credential would travel unencrypted to proxy.test" in errors(type_, plain)
    assert errors(type_, plain | {"tls": "off"}) == ""
    assert errors(type_, plain, is_stored=True) == ""
    assert errors(type_, safe | {"proxy": "https://u@proxy.test:3128"}) == ""


@pytest.mark.parametrize(
    ("type_", "settings", "host"),
    [
        ("sql", {"url": "postgres://u@10.0.0.5/d"}, "10.0.0.5"),
        ("sql", {"url": "postgresql://u@db.test/d", "tls": "verify"}, ""),
        ("sql", {"url": "postgresql://u@db.test/d", "tls": "require"}, ""),
        ("sql", {"url": "postgresql://u@db.test/d", "ca": "/ca.pem"}, ""),
        ("sql", {"url": "postgresql://u@127.0.0.2/d", "password": "env:A"}, ""),
        ("sql", {"url": "postgresql://u@replace-me.invalid/d"}, ""),
        ("sql", {"url": "mariadb://u@db.test/d", "password": "env:A"}, ""),
        ("http", {"base_url": "http://localhost.test", **BASIC}, "localhost.test"),
        ("http", {"base_url": "http://localhost:8080", **BASIC}, ""),
        ("http", {"base_url": "http://[::1]:8080", **BASIC}, ""),
        ("http", {"base_url": "http://localhost", "proxy": "http://p.test", **BASIC}, "p.test"),
        ("http", {"base_url": "https://a.test", "proxy": "http://p.test", **BASIC}, ""),
        ("http", {"base_url": "https://a.test", "token_url": "http://t.test", **OAUTH2}, "t.test"),
        ("http", {"base_url": "http://a.test", "token_url": "https://t.test", **OAUTH2}, "a.test"),
        ("http", {"base_url": "http://a.test"}, ""),
        ("http", {"base_url": "http://a.test", "headers": {"X-API-Key": "k"}}, "a.test"),
        ("http", {"base_url": "http://a.test", "query": {"access_token": "k"}}, "a.test"),
        ("http", {"base_url": "http://a.test", "headers": {"Idempotency-Key": "k"}}, ""),
        ("http", {"base_url": "https://a.test", "headers": {"Cookie": "k"}}, ""),
        ("http", {"base_url": "http://a.test", "credential": "env:LISTENER_KEY"}, ""),
        ("as2", {**example("as2"), "partner_receipt_url": "http://r.test"}, "r.test"),
        ("as2", {**example("as2"), "base_url": "http://a.test", "auth": 0, "credential": 0}, ""),
    ],
)
def test_only_an_exposed_credential_is_refused(type_, settings, host):
    settings = {name: value for name, value in settings.items() if value}
    found = errors(type_, settings)
    assert (f"{host} " in found.replace(";", " ") and "`tls: " in found) if host else not found
    assert errors(type_, settings, is_stored=True) == ""


def build(settings, routes="{}", *, is_stored=False, step=""):
    files = {
        "processes/p.yaml": "molecule: 2\nprocess: p\n"
        f"steps: [{{id: s, type: http.request, connection: c, path: /a, {step}}}]",
        "connections/c.yaml": "connection: c\nconnector: http",
        "environments/dev.yaml": "environment: dev\n"
        f"connections:\n  c: {json.dumps(settings)}\nroutes: {routes}",
    }
    encoded = {path: text.encode() for path, text in files.items()}
    return package.build(encoded, "dev", REGISTRY, is_stored=is_stored)


def test_a_stored_connection_opens_and_preflight_names_the_line():
    settings = {"base_url": "http://a.test", **BASIC}
    routes = "{r: {by: webhook, connection: c, path: /a}}"
    (refusal,) = build(settings, routes).findings
    assert (refusal.file, refusal.line) == ("environments/dev.yaml", 3)

    built = build(settings, routes, is_stored=True)
    version, stored = built.versions[0].package, built.environment_settings
    assert package.open_package(version, stored, REGISTRY).connections.keys() == {"c"}
    assert environment_codec.open_route(stored, "r", REGISTRY, LIMITS)[1].name == "c"
    (named,) = version_description.refusals(version, REGISTRY, LIMITS, stored)
    assert named == (
        "environments/dev.yaml: connections.c: credential would travel unencrypted to a.test; "
        "use https://, or add `tls: off` if that is intended"
    )


def test_a_secret_in_the_headers_of_a_step_counts_for_its_connection():
    settings, step = {"base_url": "http://a.test"}, "headers: {Authorization: 'Bearer ${token}'}"
    (refusal,) = build(settings, step=step).findings
    assert refusal.what.startswith("headers.Authorization of the step s in p would travel unencr")
    assert not build(settings | {"tls": "off"}, step=step).findings
    assert not build(settings, step="query: {pageToken: '${next}'}").findings

    built = build(settings, step=step, is_stored=True)
    version, stored = built.versions[0].package, built.environment_settings
    (named,) = version_description.refusals(version, REGISTRY, LIMITS, stored)
    assert named.endswith(refusal.what)


def test_the_credential_of_a_route_counts_for_its_connection():
    routes = "{r: {by: slack, connection: c, credential: 'env:PATH_OF_HOOK'}}"
    (refusal,) = build({"base_url": "http://chat.test"}, routes).findings
    assert "the route's credential would travel unencrypted to chat.test" in refusal.what
    assert not build({"base_url": "http://chat.test", "tls": "off"}, routes).findings
    assert build({"base_url": "http://chat.test"}, routes, is_stored=True).versions
