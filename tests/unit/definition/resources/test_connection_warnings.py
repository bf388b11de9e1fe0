"""Risky connection settings produce warnings in lint and apply, never errors."""

import pytest

from molecule.component.registry import discover
from molecule.definition.package import build, open_package
from molecule.model.errors import InvalidConfig
from tests.components.builders import a_client

REGISTRY = discover()
SQL = "{id: s, type: sql.query, connection: c, statement: SELECT 1, rows: all}"
HTTP = "{id: s, type: http.request, connection: c, path: /a}"


def build_warnings(connector: str, step: str, settings: str, options: str = "{}") -> list[str]:
    """The warnings of an apply with these settings; what was deployed with them still opens."""
    files = {
        "processes/p.yaml": f"molecule: 2\nprocess: p\nsteps: [{step}]\n",
        "connections/c.yaml": f"connection: c\nconnector: {connector}\noptions: {options}\n",
        "environments/dev.yaml": f"environment: dev\nconnections:\n  c: {settings}\n",
    }
    built = build({name: text.encode() for name, text in files.items()}, "dev", REGISTRY)
    assert built.findings == ()
    open_package(built.versions[0].package, built.environment_settings, REGISTRY)
    assert all(one.line == 3 and one.where == "connections.c" for one in built.warnings)
    return [one.what for one in built.warnings]


@pytest.mark.parametrize(
    ("settings", "is_told"),
    [
        ("{url: 'postgresql://u@db.example.com/d'}", True),
        ("{url: 'postgresql://u@db.example.com/d', tls: verify}", False),
        ("{url: 'postgresql://u@db.example.com/d', tls: prefer}", False),
        ("{url: 'postgresql://u@db.example.com/d', ca: /ca.pem}", False),
        ("{url: 'postgresql://u@127.0.0.1:5433/d'}", False),
        ("{url: 'mariadb://u@db.example.com/d'}", False),
        ("{url: 'sqlite:////srv/a.db'}", False),
    ],
)
def test_postgresql_without_server_verification_gets_a_warning(
    settings: str, *, is_told: bool
) -> None:
    assert [
        "does not verify the database server" in one for one in build_warnings("sql", SQL, settings)
    ] == [True] * is_told


@pytest.mark.parametrize(
    ("settings", "is_told"),
    [
        ("{base_url: 'http://crm.example.com', credential: 'env:A'}", True),
        ("{base_url: 'http://crm.example.com'}", False),
        ("{base_url: 'http://crm.example.com', credential: 'env:A', tls: off}", False),
        ("{base_url: 'https://crm.example.com', credential: 'env:A'}", False),
        ("{base_url: 'http://localhost:8080', credential: 'env:A'}", False),
    ],
)
def test_a_credential_that_leaves_in_clear_text(settings: str, *, is_told: bool) -> None:
    found = build_warnings(
        "http", HTTP, settings, "{auth: {type: bearer}}" if "credential" in settings else "{}"
    )
    assert ["in clear text" in one for one in found] == [True] * is_told


def test_a_credential_that_no_request_carries() -> None:
    settings = "{base_url: 'https://crm.example.com', credential: crm-token}"
    (found,) = build_warnings("http", HTTP, settings)
    assert "is never sent" in found
    assert build_warnings("http", HTTP, settings, "{auth: {type: bearer}}") == []


def test_tls_that_is_asked_for_refuses_clear_text() -> None:
    with pytest.raises(InvalidConfig, match="base_url: http:// cannot be combined"):
        a_client("http", "{base_url: 'http://crm.example.com', tls: verify}")
