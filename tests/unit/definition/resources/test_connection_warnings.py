"""A connection's settings that have no effect produce a warning, and contradictions an error."""

import pytest

from molecule.component.registry import discover
from molecule.definition.package import build, open_package
from molecule.model.errors import InvalidConfig
from tests.components.builders import a_client

REGISTRY = discover()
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


def test_a_credential_that_no_request_carries() -> None:
    settings = "{base_url: 'https://crm.example.com', credential: crm-token}"
    (found,) = build_warnings("http", HTTP, settings)
    assert "is never sent" in found
    assert build_warnings("http", HTTP, settings, "{auth: {type: bearer}}") == []


def test_tls_that_is_asked_for_refuses_clear_text() -> None:
    with pytest.raises(InvalidConfig, match="base_url: http:// cannot be combined"):
        a_client("http", "{base_url: 'http://crm.example.com', tls: verify}")
